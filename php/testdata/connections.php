<?php

// Runs the case of connections_test.go, reuse_test.go or pool_test.go that its argument names.

declare(strict_types=1);

namespace Ticketing;

require __DIR__ . '/support.php';

// With these times, a busy machine causes no retry.
const PATIENT = ['claimSeconds' => 30, 'idleSeconds' => 60];

function buy(mixed ...$settings): string
{
    return hold(SEAT, 600, fn () => 'sold', ...PATIENT, ...$settings);
}

$cases = [
    'two clusters' => function (): void {
        $second = ['url' => getenv('SECOND_URL'), 'token' => 'second'];
        $both = fn () => say(state(), lookup(SEAT, ...$second)[SEAT[0]]);
        hold(SEAT, 600, $both);
        hold(SEAT, 600, $both, ...$second);
        createCart('cart', SEAT, 600, ...$second);
        say(lookup(SEAT, ...$second)[SEAT[0]]);
        findCart('cart', ...$second)->release();
        say(lookup(SEAT, ...$second)[SEAT[0]]);
    },

    'wrong settings' => function (): void {
        $wrong = [
            ['url' => ''],
            ['url' => 'file:///dev/null'],
            ['url' => 'ftp://127.0.0.1'],
            ['url' => getenv('TICKETING_URL') . '?wait=1'],
            ['token' => "a\nb"],
            ['tls' => 'insecure-skip-verify'],
            ['timeoutSeconds' => 0],
            ['timeoutSeconds' => NAN],
            ['url' => str_replace('http:', 'https:', getenv('TICKETING_URL')), 'tls' => __DIR__ . '/missing.crt'],
        ];
        say(...array_map(fn (array $settings) => failure(fn () => buy(...$settings))->reason, $wrong));
        putenv('TICKETING_TLS=system-roots');
        say(failure(fn () => buy(url: str_replace('127.0.0.1', '0.0.0.0', getenv('TICKETING_URL'))))->getMessage());
    },

    'secrets' => function (): void {
        ini_set('zend.exception_ignore_args', '0');
        $cart = createCart('cart', SEAT, 600, token: 'hunter2');
        $error = failure(fn () => hold(SEAT, 600, fn () => 0, queue: false, token: 'hunter2'));
        $texts = [serialize($cart), print_r($cart, true), print_r($error->getTrace(), true)];
        say(...array_map(fn (string $text) => str_contains($text, 'hunter2'), $texts));
        say(failure(fn () => unserialize(serialize($cart))->renew(600))->getMessage());
        $cart->release();
    },

    'private CA' => function (): void {
        say(buy(url: getenv('TLS_URL'), tls: getenv('CA_FILE')));
        $_ENV['TICKETING_TLS'] = getenv('CA_FILE');
        say(buy(url: getenv('TLS_URL')));
        say(buy(url: substr(getenv('TLS_URL'), strlen('https://'))));
        say(buy()); // plain HTTP, as to a balancer on this host
    },

    'untrusted' => function (): void {
        $url = getenv('TLS_URL');
        $calls = [
            fn () => hold(SEAT, 600, fn () => 0, waitSeconds: 3600, url: $url),
            fn () => createCart('cart', SEAT, 600, url: $url, tls: 'system-roots'),
            fn () => lookup(SEAT, url: $url, tls: 'off'),
            fn () => findCart('cart', url: str_replace('127.0.0.1', '0.0.0.0', $url), tls: getenv('CA_FILE')),
        ];
        foreach ($calls as $call) {
            $error = failure($call);
            say($error->reason, preg_match('/certificate.*TICKETING_TLS/', $error->getMessage()) === 1);
        }
    },

    'wrong host on an old curl' => function (): void {
        putenv('CERTIFICATE_ERROR=51');
        say(failure(fn () => lookup(SEAT, url: getenv('TLS_URL')))->reason);
    },
    'stalled handshake' => function (): void {
        say(failure(fn () => hold(SEAT, 600, fn () => 0, waitSeconds: 3600, url: getenv('TLS_URL')))->reason);
    },

    'one untrusted member' => function (): void {
        say(buy(url: getenv('TLS_URL') . ',' . getenv('TICKETING_URL')));
        say(lookup(SEAT, url: getenv('TLS_URL') . ',' . getenv('RESTARTING_URL'))[SEAT[0]]);
    },

    'kept connection' => function (): void {
        say(hold(SEAT, 600, function (Holder $holder): string {
            $holder->renew(900);
            return state();
        }, ...PATIENT));
    },
    'kept connection with TLS' => function (): void {
        say(buy(url: getenv('TLS_URL'), tls: getenv('CA_FILE')));
        say(failure(fn () => lookup(SEAT, url: getenv('TLS_URL')))->reason);
    },
    'idle connection' => fn () => say(hold(SEAT, 600, fn () => $GLOBALS['monotonicStep'] = 5, ...PATIENT)),
    'one hold' => fn () => say(buy()),
    'nested holds' => fn () => say(hold(['seat-13'], 600, fn () => buy(), ...PATIENT)),
    'long seat map' => fn () => say(count(lookup(range(0, 1000)))),
    'acquiring requests' => function (): void {
        $cart = createCart('cart', ['seat-13'], 600);
        $cart->change(SEAT);
        say(hold(SEAT, 600, fn () => 'sold', $cart->release(...), ...PATIENT));
    },
    'started program' => function (): void {
        buy();
        $program = popen('cat', 'w');
        say(buy());
        pclose($program);
    },
    'cut creation' => function (): void {
        buy();
        say(failure(buy(...))->reason);
    },
    'cut and granted creation' => fn () => say(buy(), buy()),
    'rejection' => function (): void {
        $cart = createCart('cart', SEAT, 600);
        say(failure(fn () => hold(SEAT, 600, fn () => 0, queue: false))->reason);
        $cart->release();
    },
    'cut and forgotten release' => fn () => say(buy()),
    'unchecked connection' => fn () => say(failure(buy(...))->reason),
    'trailers' => function (): void {
        $cart = createCart('cart', SEAT, 600);
        say($cart->keys[0], $cart->release());
    },
    'timeout' => function (): void {
        $other = fn () => lookup(SEAT, url: getenv('OTHER_URL'))[SEAT[0]];
        say($other(), hold(SEAT, 600, fn () => 'sold'), $other());
    },
    'old curl' => fn () => say(buy(), buy()),
    'cut release' => fn () => say(buy()),
    'restart' => function (): void {
        $restart = fn () => file_get_contents(getenv('RESTART_URL'));
        say(failure(fn () => hold(SEAT, 600, $restart))->reason);
    },

    'proxy of the environment' => fn () => say(buy()),
    'named proxy' => function (): void {
        putenv('no_proxy=*');
        say(buy(proxy: getenv('PROXY_URL')));
    },
    'tunnel' => function (): void {
        foreach ([null, ''] as $proxy) {
            say(lookup(SEAT, url: getenv('TLS_URL'), tls: getenv('CA_FILE'), proxy: $proxy)[SEAT[0]]);
        }
    },
];

$cases[$argv[1]]();
