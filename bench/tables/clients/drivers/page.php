<?php

/**
 * The PHP driver of bench/tables/clients: one operation of ../turn/turn.go in each web request, which prints its tally.
 */

declare(strict_types=1);

use Symfony\Component\Lock\LockFactory;
use Symfony\Component\Lock\Store\RedisStore;

const LEASE_SECONDS = 30;
const WORK_MICROS = 1000;
const SEMAPHORE = 'checkout';
const CART = ['cart-0', 'cart-1', 'cart-2', 'cart-3'];
const MAP_SEATS = 1000;

function check(bool $holds, string $failure): void
{
    if (!$holds) {
        throw new RuntimeException($failure);
    }
}

/** @return list<string> */
function seats(): array
{
    return array_map(fn (int $i): string => "map-$i", range(0, MAP_SEATS - 1));
}

/** @param array<string, string> $states */
function checkMap(array $states): void
{
    check(array_count_values($states)['held'] === MAP_SEATS / 2, 'the seat map is wrong');
}

function overHttp(string $address, string $operation, string $key, Closure $work): void
{
    require __DIR__ . '/../../../../php/hold.php';
    $url = "http://$address";
    match ($operation) {
        'hold', 'hot' => Ticketing\hold([$key], LEASE_SECONDS, $work, url: $url),
        'cart' => Ticketing\createCart(bin2hex(random_bytes(16)), CART, LEASE_SECONDS, url: $url)->release(),
        'permit' => Ticketing\hold(['semaphore' => SEMAPHORE], LEASE_SECONDS, $work, throwIfLost: true, url: $url),
        'map' => checkMap(Ticketing\lookup(seats(), url: $url)),
    };
}

/** @param 'connect'|'pconnect' $connect */
function onRedis(string $connect, string $address, string $operation, string $key, Closure $work): void
{
    [$host, $port] = explode(':', $address);
    $redis = new Redis();
    $redis->$connect(getenv('REDIS_SCHEME') . "://$host", (int) $port);
    $redis->auth(getenv('TICKETING_CLIENT_TOKEN'));
    match ($operation) {
        'hold', 'hot' => holdWithSymfony($redis, $key, $work),
        'cart' => evaluate($redis, ['TAKE_CART', 'RELEASE_CART'], CART),
        'permit' => evaluate($redis, ['TAKE_PERMIT', 'RELEASE_PERMIT'], [SEMAPHORE]),
        'map' => checkMap(statesOnRedis($redis, seats())),
    };
}

function holdWithSymfony(Redis $redis, string $key, Closure $work): void
{
    require 'Symfony/Component/Lock/autoload.php';
    $lock = (new LockFactory(new RedisStore($redis)))->createLock($key, LEASE_SECONDS);
    $lock->acquire(true);
    $work();
    $lock->release();
}

/**
 * @param list<string> $scripts
 * @param list<string> $keys
 */
function evaluate(Redis $redis, array $scripts, array $keys): void
{
    $owner = bin2hex(random_bytes(16));
    foreach ($scripts as $script) {
        check($redis->evalSha(getenv($script), [...$keys, $owner], count($keys)) === 1, "$script has refused");
    }
}

/**
 * @param list<string> $seats
 * @return array<string, string>
 */
function statesOnRedis(Redis $redis, array $seats): array
{
    $states = [];
    foreach ($redis->mget($seats) as $i => $owner) {
        $states[$seats[$i]] = $owner === false ? 'free' : 'held';
    }
    return $states;
}

$called = hrtime(true);
['operation' => $operation, 'caller' => $caller, 'address' => $address] = $_GET;
$tenure = '';
$work = function () use ($operation, $called, &$tenure): void {
    if ($operation === 'hot') {
        $granted = hrtime(true);
        usleep(WORK_MICROS);
        $tenure = sprintf('%.9F %.9F %.9F', $called / 1e9, $granted / 1e9, hrtime(true) / 1e9);
    }
};
$key = $operation === 'hot' ? 'hot' : "seat-$caller";
$library = getenv('LIBRARY');
if ($library === 'http') {
    overHttp($address, $operation, $key, $work);
} else {
    onRedis($library, $address, $operation, $key, $work);
}
echo "1 $tenure";
