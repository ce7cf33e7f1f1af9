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
const ROW_SEATS = 40;

function check(bool $holds, string $failure): void
{
    if (!$holds) {
        throw new RuntimeException($failure);
    }
}

/**
 * Stands for a shop's cached list of seats. The first request writes it, and the others get it from OPcache.
 *
 * @return list<string>
 */
function keys(string $prefix, int $count): array
{
    $file = getenv('CACHE_DIR') . "/$prefix-$count.php";
    if (!is_file($file)) {
        $keys = array_map(fn (int $i): string => "$prefix-$i", range(0, $count - 1));
        $draft = "$file." . getmypid();
        file_put_contents($draft, '<?php return ' . var_export($keys, true) . ';');
        touch($draft, time() - 60); // OPcache ignores a file that has just changed
        rename($draft, $file);
    }
    return require $file;
}

/** @return list<string> */
function candidates(): array
{
    return [...keys('map', 12 * ROW_SEATS), ...keys('pick', 13 * ROW_SEATS)];
}

/** @param Closure(list<string>): int $countFree */
function checkMap(string $operation, Closure $countFree): void
{
    $seats = (int) substr($operation, strlen('map-'));
    check($countFree(keys('map', $seats)) === $seats / 2, 'the seat map is wrong');
}

function overHttp(string $address, string $operation, string $key, Closure $work): void
{
    require __DIR__ . '/../../../../php/hold.php';
    $url = "http://$address";
    match ($operation) {
        'hold', 'hot' => Ticketing\hold([$key], LEASE_SECONDS, $work, url: $url),
        'cart' => Ticketing\createCart(bin2hex(random_bytes(16)), CART, LEASE_SECONDS, url: $url)->release(),
        'permit' => Ticketing\hold(['semaphore' => SEMAPHORE], LEASE_SECONDS, $work, throwIfLost: true, url: $url),
        'pick' => Ticketing\createCart(
            bin2hex(random_bytes(16)),
            ['pick' => count(CART), 'from' => array_chunk(candidates(), ROW_SEATS)],
            LEASE_SECONDS,
            url: $url,
        )->release(),
        default => checkMap($operation, function (array $seats) use ($operation, $url): int {
            $hall = Ticketing\seatMap($seats, cache: getenv('CACHE_DIR') . "/$operation.id", url: $url);
            return substr_count($hall->states(), 'f');
        }),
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
        'pick' => pickOnRedis($redis),
        default => checkMap($operation, fn (array $seats): int => count(array_keys($redis->mget($seats), false, true))),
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

function pickOnRedis(Redis $redis): void
{
    $owner = bin2hex(random_bytes(16));
    $candidates = candidates();
    $first = $redis->evalSha(getenv('PICK'), [...$candidates, $owner], count($candidates)) - 1;
    $cart = array_slice($candidates, $first, count(CART));
    check($redis->evalSha(getenv('RELEASE_CART'), [...$cart, $owner], count($cart)) === 1, 'the pick has failed');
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
