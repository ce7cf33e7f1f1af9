<?php

// Runs the case of maps_test.go that its argument names.

declare(strict_types=1);

namespace Ticketing;

use ArrayIterator;
use RuntimeException;
use stdClass;

require __DIR__ . '/support.php';

const LEASE_SECONDS = 600;

/** What a seat map needs of PSR-16. */
final class Cache
{
    /** @var array<string, mixed> */
    public array $entries = [];
    public int $writes = 0;
    public bool $fails = false;

    public function get(string $name): mixed
    {
        return $this->fails ? throw new RuntimeException('no cache') : $this->entries[$name] ?? null;
    }

    public function set(string $name, mixed $value, int $seconds): bool
    {
        if ($this->fails || !preg_match('/^[\w.]{1,64}$/D', $name) || $seconds <= 0) {
            throw new RuntimeException('no cache');
        }
        $this->entries[$name] = $value;
        $this->writes++;
        return true;
    }
}

// The package finds these functions in its own namespace, before those of PHP.
function function_exists(string $name): bool
{
    return $name === 'apcu_enabled' ? isset($GLOBALS['apcu']) : \function_exists($name);
}

function apcu_enabled(): bool
{
    return true;
}

function apcu_fetch(string $name): mixed
{
    return $GLOBALS['apcu']->get($name) ?? false;
}

function apcu_store(string $name, mixed $value, int $seconds): bool
{
    return $GLOBALS['apcu']->set($name, $value, $seconds);
}

function counts(): string
{
    return file_get_contents(getenv('TICKETING_URL') . '/counts');
}

/** Returns the path of an empty file, which lasts until the exit. */
function temporaryFile(): string
{
    static $file;
    $file = tmpfile();
    return stream_get_meta_data($file)['uri'];
}

function sayReasons(callable ...$calls): void
{
    say(...array_map(fn (callable $call) => failure($call)->reason, $calls));
}

/** @return list<string> */
function numbered(int $count, string $prefix = 'seat-'): array
{
    return array_map(fn (int $seat) => $prefix . $seat, range(0, $count - 1));
}

/**
 * @param list<string> $seats
 * @return list<Holder>
 */
function take(array $seats): array
{
    return array_map(fn (array $keys) => createCart("other-$keys[0]", $keys, LEASE_SECONDS), array_chunk($seats, 16));
}

/**
 * @param list<list<string>> $rows
 * @param list<string> $excluded
 * @return ?list<string>
 */
function firstRun(array $rows, int $count, array $excluded): ?array
{
    foreach ($rows as $row) {
        foreach (array_keys($row) as $start) {
            $run = array_slice($row, $start, $count);
            if (count(array_diff($run, $excluded)) === $count) {
                return $run;
            }
        }
    }
    return null;
}

$cases = [
    'kept object' => function (): void {
        $hall = seatMap(['a', 7, 'x' => '7'], cache: false);
        say(counts());
        $before = $hall->states();
        [$cart] = take(['7']);
        $during = $hall->states();
        $cart->release();
        say($before, $during, $hall->states(), '[' . seatMap([])->states() . ']');
        say(counts());
    },

    // It fits into one part only without its escapes.
    'large map' => function (): void {
        $seats = numbered(6001, str_repeat('é"', 40));
        $file = temporaryFile();
        createCart('cart', [$seats[3000], $seats[3001], $seats[6000]], LEASE_SECONDS);
        $wanted = str_repeat('f', 3000) . 'hh' . str_repeat('f', 2998) . 'h';
        say(seatMap($seats, $file)->states() === $wanted, seatMap($seats, $file)->states() === $wanted);
        say(counts());
    },

    'short map' => function (): void {
        $hall = seatMap(['a', 'b']);
        say($hall->states(), failure($hall->states(...))->reason, failure(seatMap(['a'])->states(...))->reason);
    },

    'bad maps' => function (): void {
        sayReasons(
            fn () => seatMap([1.5]),
            fn () => seatMap(["\xff"])->states(),
            fn () => seatMap(['a b'])->states(),
            fn () => seatMap(['a'])->states(timeoutSeconds: 0),
            fn () => seatMap(['a'], cache: new stdClass()),
            fn () => seatMap(['a'], cache: ''),
        );
        sayReasons(fn () => seatMap(['a'], url: '127.0.0.1:1', timeoutSeconds: 0.2)->states());
    },

    // Each new object stands for a web request.
    'caches' => function (): void {
        $GLOBALS['apcu'] = new Cache();
        $cache = new Cache();
        take(['b']);
        foreach ([null, $cache, temporaryFile()] as $place) {
            say(seatMap(['a', 'b'], $place)->states(), seatMap(['a', 'b'], $place)->states());
        }
        say(counts());
        say($GLOBALS['apcu']->writes, $cache->writes);
        say(seatMap(['a', 'b'], cache: false)->states());
        say(counts());
    },

    'forgotten map' => function (): void {
        $file = temporaryFile();
        $before = seatMap(['a'], $file)->states();
        take(['a']);
        say($before, seatMap(['a'], $file)->states(), seatMap(['a'], $file)->states());
        say(counts());
    },

    'changed hall' => function (): void {
        $file = temporaryFile();
        take(['a']);
        $halls = [['a', 'b'], ['b', 'a'], ['b', 'c'], ['bc'], ['a', 'b', 'c'], ['c', 'a']];
        say(...array_map(fn (array $seats) => seatMap($seats, $file)->states(), $halls));
        sayReasons(fn () => seatMap(["c\na"], $file)->states());
        say(counts());
    },

    // The server knows the other hall, whose ID would give two wrong letters.
    'damaged records' => function (): void {
        take(['a']);
        $other = new Cache();
        seatMap(['b', 'a'], $other)->states();
        $foreign = current($other->entries);
        $cache = new Cache();
        seatMap(['a', 'b'], $cache)->states();
        $name = array_key_first($cache->entries);
        $record = $cache->entries[$name];

        $damaged = [$foreign, strstr($record, '[', true) . strstr($foreign, '['), "$record\n", 7, [$record]];
        for ($at = 0; $at < strlen($record); $at++) {
            $damaged[] = substr($record, 0, $at);
            for ($bit = 0; $bit < 8; $bit++) {
                $damaged[] = substr_replace($record, chr(ord($record[$at]) ^ (1 << $bit)), $at, 1);
            }
        }
        foreach ($damaged as $index => $entry) {
            $cache->entries[$name] = $entry;
            $isIgnored = KeptParts::in($cache, ['a', 'b'])->load() === null;
            $isRepaired = $index >= 10 || seatMap(['a', 'b'], $cache)->states() === 'hf';
            if (!$isIgnored || !$isRepaired) {
                exit('accepted ' . var_export($entry, true));
            }
        }
        seatMap(['a', 'b'], $cache)->states();
        say($cache->entries[$name] === $record);
    },

    'failing caches' => function (): void {
        $cache = new Cache();
        $cache->fails = true;
        foreach ([$cache, temporaryFile() . '/below-a-file'] as $place) {
            $hall = seatMap(['a'], $place);
            say($hall->states(), $hall->states());
        }
        say(counts());
    },

    'raw picks' => function (): void {
        $create = fn (string $id, mixed $n, mixed $from) => createCart($id, ['pick' => $n, 'from' => $from], 600);
        $lists = ['A' => ['a1', 'a2', 'a3'], 'B' => [5 => 7, 9 => 8]];
        $first = $create('first', 2, $lists);
        say(implode(',', $first->keys), $create('first', 2, $lists)->token === $first->token);
        say(implode(',', $create('second', 2, $lists)->keys));
        sayReasons(fn () => $create('third', 2, $lists), fn () => $create('first', 1, [['a3']]));
        $bad = [[1, 'a'], ['1', [['a']]], [1, ['a']], [1, [["\xff"]]], [17, [['a']]]];
        sayReasons(...array_map(fn (array $arguments) => fn () => $create('bad', ...$arguments), $bad));
    },

    'random halls' => function (): void {
        mt_srand(crc32(getenv('SEED')));
        $isOneInFive = fn (): bool => mt_rand(1, 5) === 1;
        for ($round = 0; $round < 60; $round++) {
            $seats = numbered(mt_rand(1, 30), "hall-$round-");
            $rows = array_chunk(mt_rand(0, 1) ? $seats : array_reverse($seats), mt_rand(1, 9));
            if (mt_rand(0, 1)) {
                shuffle($rows);
            }
            $held = array_filter($seats, $isOneInFive);
            $sold = array_filter($seats, $isOneInFive);
            $count = mt_rand(1, 4);
            take($held);

            $best = firstRun($rows, $count, [...$held, ...$sold]);
            foreach ([$sold, new ArrayIterator($sold)] as $form) {
                $pick = fn () => seatMap($seats)->pick("cart-$round", $count, LEASE_SECONDS, $rows, fn () => $form);
                $isRight = $best ? Keys::areSame($pick()->keys, $best) : failure($pick)->reason === 'unavailable';
                if (!$isRight) {
                    exit(json_encode(compact('rows', 'held', 'sold', 'count')));
                }
            }
        }
        say('done');
    },

    // The sale commits, and its cart ends, just after the function has looked.
    'sale after the read' => function (): void {
        $seats = ['a', 'b', 'c', 'd'];
        [$other] = take(['a', 'b']);
        $sold = function () use ($other): array {
            $other->release();
            return [];
        };
        say(implode(',', seatMap($seats)->pick('cart', 2, LEASE_SECONDS, [$seats], $sold)->keys));
    },

    // Others take a seat of each candidate row, between the read and the creation. Only the first hall has more rows.
    'outrun candidates' => function (): void {
        foreach ([numbered(1008), numbered(992, 'small-')] as $seats) {
            $rows = array_chunk($seats, 16);
            $attempts = 0;
            $sold = function () use ($rows, &$attempts): array {
                $attempts++;
                take(array_column(array_slice($rows, 0, 62), 3));
                return [];
            };
            try {
                $cart = seatMap($seats)->pick("cart-$seats[0]", 16, LEASE_SECONDS, $rows, $sold);
                say($attempts, Keys::areSame($cart->keys, $rows[62]));
            } catch (TicketingError $error) {
                say($attempts, $error->reason);
            }
        }
    },

    'repeated picks' => function (): void {
        $hall = seatMap([1, 2, 3, 4, 5, 6]);
        $pick = function (int $count, array $rows, array $sold = []) use ($hall): Holder {
            return $hall->pick('cart', $count, LEASE_SECONDS, $rows, fn () => $sold);
        };
        $token = $pick(2, [[1, 2, 3, 4]])->token;
        say($pick(2, [[1, 2, 3, 4]])->token === $token, $pick(2, [[2, 1]])->token === $token);
        sayReasons(
            fn () => $pick(2, [[1, 2, 3, 4]], [2]),
            fn () => $pick(1, [[1, 2, 3]]),
            fn () => $pick(2, [[1, 3, 2]]),
            fn () => $pick(2, [[5, 6], [1], [2]]),
        );
        say(str_contains(failure(fn () => $pick(2, [[1, 2, 3, 4]], [2]))->getMessage(), "look for the buyer's order"));
        say(findCart('cart')->token === $token);
    },

    'ended conflict' => function (): void {
        say(implode(',', seatMap(['a', 'b'])->pick('cart', 2, LEASE_SECONDS, [['a', 'b']], fn () => [])->keys));
    },

    'bad picks' => function (): void {
        $hall = seatMap(['a', 'b']);
        $pick = function (int $count, array $rows, mixed $sold) use ($hall): callable {
            return fn () => $hall->pick('cart', $count, LEASE_SECONDS, $rows, fn () => $sold);
        };
        sayReasons(
            $pick(0, [['a']], []),
            $pick(17, [['a']], []),
            $pick(1, ['a'], []),
            $pick(1, [['a'], ['c']], []),
            $pick(1, [['a']], null),
            $pick(1, [['a']], [['seat' => 'a']]),
            $pick(1, [['a']], ['a' => true]),
            $pick(1, [['a']], array_flip(['a'])),
        );
        $failing = fn () => throw new RuntimeException('no database');
        say(failure(fn () => $hall->pick('cart', 1, LEASE_SECONDS, [['a']], $failing))->getMessage(), $hall->states());
    },

    'retired carts' => function (): void {
        $short = createCart('short', ['a'], 20);
        $short->retire();
        createCart('long', ['b'], LEASE_SECONDS)->retire();
        say(findCart('short')->remaining() > 20, findCart('long')->remaining() > 500, seatMap(['a', 'b'])->states());
    },

    'retired cart and an outage' => function (): void {
        createCart('cart', ['a'], 20)->retire(timeoutSeconds: 0.2);
        say('retired');
    },

    'retired cart and a silent server' => function (): void {
        $cart = createCart('cart', ['a'], 20, timeoutSeconds: 10);
        $start = Moment::now();
        $cart->retire();
        say(Moment::now() - $start < 2.5);
    },

    'retired hold' => function (): void {
        hold(['a'], 20, fn (Holder $holder) => $holder->retire());
        say(seatMap(['a'])->states());
    },
];

$cases[$argv[1]]();
