<?php

// Runs the case of server_test.go that its argument names. Each has a real ticketingd of its own.

declare(strict_types=1);

namespace Ticketing;

use Ticketing\Testing\Server;

require __DIR__ . '/support.php';
require __DIR__ . '/../src/Testing/Server.php';

const BRIEF = ['timeoutSeconds' => 0.2];

function startServer(): Server
{
    $server = Server::start(['check/out&ü' => 1]);
    putenv("TICKETING_URL=$server->url");
    return $server;
}

/** Calls $work while this program's ticketingd is stopped. */
function whileFrozen(callable $work): void
{
    $pid = (int) exec('exec pgrep -x -P ' . getmypid() . ' ticketingd') ?: exit("no server\n");
    exec("kill -STOP $pid");
    try {
        while (!str_starts_with(exec("ps -o stat= -p $pid"), 'T')) {
            usleep(10_000);
        }
        $work();
    } finally {
        exec("kill -CONT $pid");
    }
}

$cases = [
    'expiry' => function (): void {
        $server = startServer();
        $cart = createCart('a?%#', SEAT, 600);
        $server->expire('a?%#');
        say(state(), failure(fn () => findCart('a?%#'))->problem['ended'], failure(fn () => $cart->renew(60))->reason);
        say(failure(fn () => $server->expire('a?%#'))->reason, createCart('a?%#', SEAT, 600)->token > $cart->token);
    },

    'two servers' => function (): void {
        putenv('TICKETING_CLIENT_TOKENS=of-the-shop');
        putenv('TICKETING_CLIENT_TOKEN=any');
        $first = startServer();
        $token = createCart('cart', SEAT, 600)->token;
        startServer();
        say(createCart('cart', SEAT, 600)->token > $token, hold(['semaphore' => 'check/out&ü'], 600, fn () => 'in'));
        $first->stop();
        $first->stop();
        say(failure(fn () => lookup(SEAT, ...BRIEF, url: $first->url))->reason, state());
    },

    'failed start' => function (): void {
        say(str_contains(failure(fn () => Server::start(program: __DIR__ . '/missing'))->getMessage(), 'TICKETINGD'));
        say(str_contains(failure(fn () => Server::start(['door' => -1]))->getMessage(), 'capacity'));
        say(exec('exec pgrep -P ' . getmypid()) === '');
    },

    'fatal error' => function (): void {
        $server = startServer();
        register_shutdown_function(fn () => say(failure(fn () => lookup(SEAT, ...BRIEF, url: $server->url))->reason));
        throw new \Error('the test has crashed');
    },

    'runner' => function (): void {
        say(startServer()->url);
        fgets(STDIN);
    },

    'killed runner' => function (): void {
        $runner = proc_open([PHP_BINARY, __FILE__, 'runner'], [['pipe', 'r'], ['pipe', 'w']], $pipes);
        $url = trim(fgets($pipes[1]));
        say(lookup(SEAT, url: $url)[SEAT[0]]);
        proc_terminate($runner, 9);
        $deadline = Moment::now() + 30;
        while (Moment::now() < $deadline && @stream_socket_client(strtr($url, ['http' => 'tcp']))) {
            usleep(10_000);
        }
        say(Moment::now() < $deadline ? 'ended' : 'still running');
    },

    // Without their limits, the calls would outlast the test.
    'frozen server' => function (): void {
        startServer();
        $cart = createCart('cart', SEAT, 600, timeoutSeconds: 3600);
        $other = createCart('other', ['seat-13'], 600, timeoutSeconds: 3600);
        whileFrozen(function () use ($cart, $other): void {
            $calls = [
                fn () => createCart('late', ['seat-14'], 600, ...BRIEF),
                fn () => createCart('cart', SEAT, 600, ...BRIEF),
                fn () => hold(['seat-15'], 600, fn () => 0, ...BRIEF, queue: false),
                fn () => findCart('cart', ...BRIEF),
                fn () => lookup(SEAT, ...BRIEF),
                fn () => $cart->renew(600, ...BRIEF),
                fn () => $cart->change(['seat-16'], ...BRIEF),
            ];
            $began = Moment::now();
            say(...array_unique(array_map(fn (callable $call) => failure($call)->reason, $calls)));
            say($other->release(...BRIEF) ?? 'unconfirmed', Moment::now() - $began < Cluster::RETRY_SECONDS);
        });
        say(findCart('cart')->token === $cart->token, count(createCart('bob', ['seat-14', 'seat-15'], 600)->keys));
    },
];

$cases[$argv[1]]();
