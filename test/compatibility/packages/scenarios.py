"""The scenarios for Python packages. The arguments and the output are described in table.ts."""

import json
import sys
from concurrent.futures import ThreadPoolExecutor
from http.server import BaseHTTPRequestHandler, HTTPServer
from importlib.metadata import version
from threading import Thread

import django
import limits
import redis
import requests_cache
from django.conf import settings
from django.core.cache import cache
from django.db import connection, models

HOUR_S = 3600
address = f"127.0.0.1:{sys.argv[1]}"
is_cluster = sys.argv[2] == "cluster"
settings.configure(
    CACHES={"default": {"BACKEND": "django_redis.cache.RedisCache", "LOCATION": f"redis://{address}"}},
    DATABASES={"default": {"ENGINE": "django.db.backends.sqlite3", "NAME": ":memory:"}},
    INSTALLED_APPS=["cacheops", "__main__"],
    CACHEOPS_REDIS=f"redis://{address}",
    CACHEOPS={"__main__.*": {"ops": "all", "timeout": HOUR_S}},
)
django.setup()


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


class Product(models.Model):
    name = models.TextField()


def cached_query():
    with connection.schema_editor() as editor:
        editor.create_model(Product)
    product = Product.objects.create(name="old")
    loaded = Product.objects.get(pk=product.pk).name
    # Unlike save(), update() invalidates nothing.
    Product.objects.update(name="hidden")
    cached = Product.objects.get(pk=product.pk).name
    product.name = "new"
    product.save()
    return [loaded, cached, Product.objects.get(pk=product.pk).name]


class EmptyPage(BaseHTTPRequestHandler):
    def do_GET(self):
        self.send_response(200)
        self.end_headers()


def cached_request():
    server = HTTPServer(("127.0.0.1", 0), EmptyPage)
    Thread(target=server.serve_forever, daemon=True).start()
    url = f"http://127.0.0.1:{server.server_port}/"
    session = requests_cache.CachedSession(backend="redis", connection=redis.Redis.from_url(f"redis://{address}"))
    # The request must not go through a proxy that the environment names.
    session.trust_env = False
    before = [session.get(url).from_cache for _ in range(2)]
    session.cache.clear()
    return [*before, session.get(url).from_cache]


scenario("redis-py: `Lock`", "redis", [True, False, True], redis_lock)
scenario("limits: fixed window", "limits", [True, True, False], fixed_window)
scenario("django-redis: `incr`", "django-redis", 2000, django_incr, supports_cluster=False)
scenario("django-redis: `lock`", "django-redis", [True, False, True], django_lock, supports_cluster=False)
scenario("django-cacheops", "django-cacheops", ["old", "old", "new"], cached_query, supports_cluster=False)
scenario("requests-cache", "requests-cache", [False, True, False], cached_request, supports_cluster=False)
