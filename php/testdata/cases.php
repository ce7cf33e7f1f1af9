<?php

// Runs the case of hold_test.go that its argument names.

declare(strict_types=1);

namespace Ticketing;

use Fiber;
use RuntimeException;

require __DIR__ . '/support.php';

// The package finds this function in its own namespace, before that of PHP.
function register_shutdown_function(callable $function): void
{
    $GLOBALS['shutdownFunctions'] = ($GLOBALS['shutdownFunctions'] ?? 0) + 1;
    \register_shutdown_function($function);
}

/** Ends the script inside a hold. */
function ending(callable $end): void
{
    hold(SEAT, 600, function () use ($end): void {
        say(state());
        $end();
    });
    say('returned');
}

function awaitFreeSeat(): void
{
    while (state() !== 'free') {
        usleep(50_000);
    }
}

function nested(int $depth): void
{
    hold(["seat-2$depth"], 600, fn () => $depth > 1 ? nested($depth - 1) : exit("held\n"));
}

$cases = [
    'named arguments' => function (): void {
        $work = function (Holder $holder): string {
            $holder->renew(seconds: 900);
            say(implode(',', $holder->keys), gettype($holder->token), $holder->remaining() > 60);
            $giveUp = fn () => throw new RuntimeException('gave up');
            say(failure(fn () => hold(SEAT, 60, fn () => 0, $giveUp))->getMessage());
            return 'sold';
        };
        say(hold(keys: ['seat-13', 'seat-12'], leaseSeconds: 60, work: $work, onWait: null));
        say(substr(failure(fn () => hold([], 60, $work))->getMessage(), 0, 9));
    },

    'changed cart' => function (): void {
        $cart = createCart('cart', [9, 12], 600);
        say(implode(',', createCart('cart', ['12', '9'], 600)->keys));
        foreach ([[9, 12, 13], [12]] as $selection) {
            $cart->change($selection);
            say(failure(fn () => createCart('cart', [9, 12], 600))->reason);
        }
        say(implode(',', findCart('cart')->keys));
    },

    'stall' => function (): void {
        $work = function (Holder $holder): void {
            awaitFreeSeat();
            say($holder->remaining());
            say(failure(fn () => $holder->renew(3))->reason);
        };
        $error = failure(fn () => hold(SEAT, 3, $work));
        say($error->reason, $error->problem['ended']);
    },
    'release in the work' => fn () => say(hold(SEAT, 600, fn (Holder $holder) => $holder->release())),
    'late release in the work' => function (): void {
        $work = function (Holder $holder): void {
            awaitFreeSeat();
            $holder->release();
        };
        say(failure(fn () => hold(SEAT, 3, $work))->reason);
    },

    'patient job' => function (): void {
        $cart = createCart('cart', SEAT, 600);
        $onWait = function () use ($cart): void {
            $GLOBALS['monotonicStep'] = ($GLOBALS['monotonicStep'] ?? 0) + 3600;
            if ($GLOBALS['monotonicStep'] === 2 * 3600) {
                $cart->release();
            }
        };
        say(hold(SEAT, 600, fn () => 'done', $onWait));
    },

    'keys' => function (): void {
        $chosen = ['12' => 'Ada', '9' => 'Bob'];
        say(hold(array_keys($chosen), 600, fn (Holder $holder) => json_encode($holder->keys)));
        $cart = createCart('cart', [3 => 12], 600);
        $cart->change([13]);
        say(json_encode($cart->keys), json_encode(lookup([13, '12', 12])));
        foreach ([1.5, null, "\xff"] as $key) {
            say(failure(fn () => hold([$key], 600, fn () => 0))->getMessage());
        }
    },

    'seat map' => function (): void {
        createCart('cart', [1, 2500], 600);
        $states = lookup(range(2500, 1));
        say(array_keys($states) === range(2500, 1), implode(',', array_keys($states, 'held')), count(lookup([])));
    },
    'foreign seat map' => fn () => say(failure(fn () => lookup(SEAT))->reason),

    'exit' => fn () => ending(fn () => exit()),
    'fatal error' => fn () => ending(fn () => eval('class Twice {} class Twice {}')),
    'memory limit' => fn () => ending(function (): void {
        ini_set('memory_limit', '8M');
        for ($list = null;; $list = [$list, random_bytes(100)]) {
            $GLOBALS['kept'] = $list;
        }
    }),
    'time limit' => fn () => ending(function (): void {
        set_time_limit(1);
        while (true) {
            random_bytes(1);
        }
    }),
    'exit in an earlier shutdown function' => function (): void {
        \register_shutdown_function(fn () => exit());
        ending(fn () => exit());
    },
    'hold in a shutdown function' => fn () => \register_shutdown_function(fn () => ending(fn () => exit())),
    'work in a shutdown function' => fn () => ending(function (): void {
        \register_shutdown_function(fn () => say(state()));
        exit();
    }),
    'exit in the queue' => function (): void {
        createCart('cart', ['seat-13'], 600);
        hold(['seat-12', 'seat-13'], 600, fn () => 0, fn () => exit(state() . "\n"));
    },
    'exit in a fiber' => fn () => (new Fiber(fn () => ending(fn () => exit())))->start(),
    'suspended fiber' => function (): void {
        $GLOBALS['fiber'] = new Fiber(fn () => ending(function (): void {
            try {
                Fiber::suspend();
            } finally {
                say(state());
            }
        }));
        $GLOBALS['fiber']->start();
    },
    'forked children' => function (): void {
        hold(SEAT, 600, function (): void {
            foreach (['exit', 'return'] as $ending) {
                $child = pcntl_fork();
                if ($child === 0) {
                    $ending === 'exit' && exit();
                    return;
                }
                pcntl_waitpid($child, $status);
                say(state());
            }
        });
    },
    'exit in silence' => fn () => nested(8),

    'worker' => function (): void {
        $used = [];
        foreach ([20, 200] as $holds) {
            for ($i = 0; $i < $holds; $i++) {
                hold(SEAT, 60, fn () => 0);
            }
            $used[] = memory_get_usage();
        }
        say($GLOBALS['shutdownFunctions'], $used[1] - $used[0] < 2000);
    },

    'clocks' => function (): void {
        $cart = createCart('cart', SEAT, 600);
        $GLOBALS['wallStep'] = -3600;
        $GLOBALS['monotonicStep'] = 200;
        say('set back', $cart->remaining() <= 400);
        $cart->release();

        hold(SEAT, 600, function (Holder $holder): void {
            $GLOBALS['wallStep'] = 0;
            say('suspended', $holder->remaining());
        }, throwIfLost: false);
    },

    'large tokens' => function (): void {
        $cart = findCart('cart');
        $cart->renew(60);
        say($cart->token, implode(',', $cart->keys));
    },

    'oversized token' => fn () => say(failure(fn () => findCart('cart'))->getMessage()),

    'unknown change' => function (): void {
        $cart = createCart('cart', SEAT, 600);
        say(failure(fn () => $cart->change(['seat-13']))->reason, $cart->remaining());
        $cart->renew(600);
        say(implode(',', $cart->keys), $cart->remaining() > 0);
    },

    'errors' => function (): void {
        $cart = createCart('cart', SEAT, 599.5);
        $taken = failure(fn () => createCart('other', ['seat-11', 'seat-12'], 600));
        say($taken->reason, implode(',', $taken->problem['keys']));
        foreach ([0, 0.3, -1, NAN] as $seconds) {
            say(failure(fn () => hold(SEAT, 60, fn () => 0, waitSeconds: $seconds))->reason);
        }
        say(failure(fn () => hold(['semaphore' => 'none'], 60, fn () => 0))->reason);
        say($cart->release(), $cart->remaining());
        $gone = failure(fn () => findCart('cart'));
        say($gone->reason, $gone->problem['ended']);
        $_ENV['TICKETING_CLIENT_TOKEN'] = "secret\r\nX-Other: 1";
        say(failure(fn () => hold(SEAT, 60, fn () => 0))->getMessage());
    },

    'refusals' => function (): void {
        $taken = createCart('taken', ['seat-12', "seat'13"], 600);
        $cart = createCart('cart', ['seat-14'], 600);
        say(failure(fn () => createCart('other', ['seat-11', 'seat-12', "seat'13"], 600))->getMessage());
        say(failure(fn () => hold(SEAT, 60, fn () => 0, queue: false))->getMessage());
        say(failure(fn () => $cart->change(SEAT))->getMessage());
        $pick = ['pick' => 2, 'from' => [['seat-11', 'seat-12']]];
        say(failure(fn () => createCart('other', $pick, 600))->getMessage());
        $taken->release();
    },

    'frozen member' => function (): void {
        putenv('FIRST_ADDRESS_FIRST=1');
        putenv('TICKETING_URL= ' . getenv('FROZEN_URL') . '/ , ' . getenv('TICKETING_URL') . '/,');
        for ($round = 0; $round < 5; $round++) {
            hold(SEAT, 60, fn () => 0);
        }
        say('sold');
    },
];

$cases[$argv[1]]();
