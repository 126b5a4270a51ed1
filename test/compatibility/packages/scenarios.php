<?php
// The scenarios for Laravel's cache. The arguments and the output are described in table.ts.

require 'Illuminate/Cache/autoload.php';
require 'Illuminate/Redis/autoload.php';

use Illuminate\Cache\RedisStore;
use Illuminate\Cache\Repository;
use Illuminate\Redis\RedisManager;

const HOUR_S = 3600;
$server = ['host' => '127.0.0.1', 'port' => (int) $argv[1]];
$config = $argv[2] === 'cluster' ? ['clusters' => ['default' => [$server]]] : ['default' => $server];
$cache = new Repository(new RedisStore(new RedisManager(null, 'phpredis', $config), 'laravel'));

function scenario(string $name, array $expected, callable $run): void
{
    // The components of Laravel do not contain their version.
    $version = strtok(shell_exec("dpkg-query -W -f='\${Version}' php-illuminate-cache"), '+-');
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
