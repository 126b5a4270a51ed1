"""The scenarios for Python packages. The arguments and the output are described in table.ts."""

import json
import sys
from concurrent.futures import ThreadPoolExecutor
from importlib.metadata import version

import limits
import redis
from django.conf import settings
from django.core.cache import cache

HOUR_S = 3600
address = f"127.0.0.1:{sys.argv[1]}"
is_cluster = sys.argv[2] == "cluster"
settings.configure(
    CACHES={"default": {"BACKEND": "django_redis.cache.RedisCache", "LOCATION": f"redis://{address}"}}
)


def scenario(name, package, expected, run, supports_cluster=True):
    report = {"name": name, "version": version(package), "expected": expected}
    try:
        if supports_cluster or not is_cluster:
            report["actual"] = run()
    except Exception as error:
        report["error"] = repr(error)
    print(json.dumps(report))


def compete(create_lock):
    first, second = create_lock(), create_lock()
    while_held = [first.acquire(blocking=False), second.acquire(blocking=False)]
    first.extend(HOUR_S)
    first.release()
    return [*while_held, second.acquire(blocking=False)]


def redis_lock():
    client = (redis.RedisCluster if is_cluster else redis.Redis).from_url(f"redis://{address}")
    return compete(lambda: client.lock("redis-py", timeout=HOUR_S))


def fixed_window():
    storage = limits.storage.storage_from_string(f"{'redis+cluster' if is_cluster else 'redis'}://{address}")
    limiter = limits.strategies.FixedWindowRateLimiter(storage)
    return [limiter.hit(limits.parse("2/hour"), "user") for _ in range(3)]


def django_incr():
    cache.set("visits", 0, HOUR_S)
    with ThreadPoolExecutor(4) as threads:
        list(threads.map(lambda _: [cache.incr("visits") for _ in range(500)], range(4)))
    return cache.get("visits")


def django_lock():
    return compete(lambda: cache.lock("django", timeout=HOUR_S))


scenario("redis-py: `Lock`", "redis", [True, False, True], redis_lock)
scenario("limits: fixed window", "limits", [True, True, False], fixed_window)
scenario("django-redis: `incr`", "django-redis", 2000, django_incr, supports_cluster=False)
scenario("django-redis: `lock`", "django-redis", [True, False, True], django_lock, supports_cluster=False)
