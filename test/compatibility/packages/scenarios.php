<?php
// The scenarios for Laravel and Symfony. The arguments and the output are described in table.ts.

require 'Illuminate/Cache/autoload.php';
require 'Illuminate/Redis/autoload.php';
require 'Symfony/Component/Cache/autoload.php';
require 'Symfony/Component/Lock/autoload.php';

use Illuminate\Cache\RedisStore;
use Illuminate\Cache\Repository;
use Illuminate\Redis\RedisManager;
use Symfony\Component\Cache\Adapter;
use Symfony\Component\Lock;

const HOUR_S = 3600;
$server = ['host' => '127.0.0.1', 'port' => (int) $argv[1]];
$config = $argv[2] === 'cluster' ? ['clusters' => ['default' => [$server]]] : ['default' => $server];
$redis = new RedisManager(null, 'phpredis', $config);
$cache = new Repository(new RedisStore($redis, 'laravel'));

function scenario(string $name, array $expected, callable $run, string $package = 'php-illuminate-cache'): void
{
    // The components of these frameworks do not contain their version.
    $version = strtok(shell_exec("dpkg-query -W -f='\${Version}' $package"), '+-');
    $report = compact('name', 'version', 'expected');
    try {
        $report['actual'] = $run();
    } catch (Throwable $error) {
        $report['error'] = $error->getMessage();
    }
    echo json_encode($report), "\n";
}

scenario('Laravel: `Cache::add`', [true, false, 'first'], fn () => [
    $cache->add('added', 'first', HOUR_S),
    $cache->add('added', 'second', HOUR_S),
    $cache->get('added'),
]);

scenario('Laravel: `Cache::lock`', [true, false, true, true], function () use ($cache) {
    [$first, $second] = [$cache->lock('report', HOUR_S), $cache->lock('report', HOUR_S)];
    return [$first->get(), $second->get(), $first->release(), $second->get()];
});

scenario('Laravel: `Cache::tags`', ['Ada', true, null, false], function () use ($cache) {
    $users = $cache->tags('users');
    $users->put('user', 'Ada', HOUR_S);
    // A flush also renames the tag, so only the stored key shows whether the tag's set has worked.
    $stored = $users->taggedItemKey('user');
    $before = [$users->get('user'), $cache->has($stored)];
    $users->flush();
    return [...$before, $users->get('user'), $cache->has($stored)];
});

scenario('Laravel: `Redis::throttle`', [true, true, false], fn () => array_map(
    fn () => $redis->throttle('throttle')->allow(2)->every(HOUR_S)->block(0)->then(fn () => true, fn () => false),
    [1, 2, 3],
));

scenario('Symfony Lock', [true, false, true, true, false], function () use ($redis) {
    $factory = new Lock\LockFactory(new Lock\Store\RedisStore($redis->connection()->client(), HOUR_S));
    [$writer, $first, $second] = array_map(fn () => $factory->createLock('symfony', HOUR_S), [1, 2, 3]);
    $whileHeld = [$writer->acquire(), $first->acquireRead()];
    $writer->refresh();
    $writer->release();
    return [...$whileHeld, $first->acquireRead(), $second->acquireRead(), $writer->acquire()];
}, 'php-symfony-lock');

$client = $redis->connection()->client();
$pools = [
    'TagAwareAdapter' => fn () => new Adapter\TagAwareAdapter(new Adapter\RedisAdapter($client, 'versions', HOUR_S)),
    'RedisTagAwareAdapter' => fn () => new Adapter\RedisTagAwareAdapter($client, 'sets', HOUR_S),
];
foreach ($pools as $adapter => $createPool) {
    scenario("Symfony Cache: `$adapter`", ['Ada', null], function () use ($createPool) {
        $pool = $createPool();
        $pool->save($pool->getItem('user')->set('Ada')->tag('users'));
        // Each read uses a new pool, as a new request would.
        $cached = $createPool()->getItem('user')->get();
        $pool->invalidateTags(['users']);
        return [$cached, $createPool()->getItem('user')->get()];
    }, 'php-symfony-cache');
}
