<?php

// Runs the journey of php_test.go that its argument names, with a node and a database.

declare(strict_types=1);

namespace Ticketing;

use InvalidArgumentException;
use PDO;
use RuntimeException;

require __DIR__ . '/holder.php';

function outcome(callable $call): string
{
    try {
        return $call();
    } catch (TicketingError $error) {
        return $error->reason;
    } catch (FenceError $error) {
        return "$error->reason: {$error->getMessage()}";
    } catch (InvalidArgumentException | RuntimeException $error) {
        return $error->getMessage();
    }
}

/** @param Holder|array<mixed> $holder */
function sell(PDO $pdo, Holder|array $holder): string
{
    return transact($pdo, $holder, function () use ($pdo): string {
        $pdo->exec("INSERT INTO sales VALUES ('seat-12', 1)");
        return 'sold';
    });
}

function decline(PDO $pdo, Holder $holder): string
{
    return outcome(fn () => transact($pdo, $holder, fn () => throw new RuntimeException('declined')));
}

/** Holds a seat for $work, and then loses it to a cart, which the server grants only once the lease has ended. */
function losing(callable $work, ?bool $throwIfLost = null): string
{
    $workAndStall = function (Holder $holder) use ($work): string {
        $result = $work($holder);
        hold(['seat-12'], 600, fn () => 0);
        return $result;
    };
    return outcome(fn () => hold(['seat-12'], 5, $workAndStall, throwIfLost: $throwIfLost));
}

ini_set('error_log', '/dev/null');
$pdo = new PDO(getenv('DATABASE_DSN'));
$isMysql = $pdo->getAttribute(PDO::ATTR_DRIVER_NAME) === 'mysql';
$journeys = [
    'loss after a commit' => fn () => losing(fn (Holder $holder) => sell($pdo, $holder)),
    'loss after a later rollback' => fn () => losing(function (Holder $holder) use ($pdo): string {
        sell($pdo, $holder);
        return decline($pdo, $holder);
    }),

    'stored cart' => function () use ($pdo): string {
        $session = serialize(createCart('ada', ['seat-12'], 600));
        findCart('ada')->release();
        return outcome(fn () => sell($pdo, unserialize($session)));
    },
    'renewed stored cart' => function () use ($pdo): string {
        $cart = unserialize(serialize(createCart('bob', ['seat-12'], 600)));
        $cart->renew(600);
        $result = sell($pdo, $cart);
        $cart->release();
        return $result;
    },

    'group' => function () use ($pdo): string {
        $carts = [createCart('group-0', ['9', 'b'], 600), createCart('group-1', ['10', 'a'], 600)];
        $result = sell($pdo, $carts);
        $stored = $pdo->query("SELECT token FROM ticketing_fence WHERE name IN ('10', '9', 'a', 'b') ORDER BY name");
        $want = [$carts[1]->token, $carts[0]->token, $carts[1]->token, $carts[0]->token];
        $isRecorded = array_map(intval(...), $stored->fetchAll(PDO::FETCH_COLUMN)) === $want;
        return $isRecorded && $carts[0]->fenced && $carts[1]->fenced ? $result : 'a cart was left out';
    },
    'bad cart in a group' => function () use ($pdo): string {
        transact($pdo, fixedHolder(['b'], 5, 600), fn () => null);
        $outcomes = [];
        foreach ([fixedHolder(['b'], 4, 600), fixedHolder(['a'], 7, 600), fixedHolder(['b'], 6, 0), null] as $bad) {
            $carts = [fixedHolder(['a'], 8, 600), $bad, fixedHolder(['c'], 9, 600)];
            $reason = explode(':', outcome(fn () => sell($pdo, $carts)))[0];
            $outcomes[] = $carts[0]->fenced || $carts[2]->fenced ? 'marked' : $reason;
        }
        return implode('; ', [...$outcomes, outcome(fn () => sell($pdo, []))]);
    },
    'nested fence' => function () use ($pdo): string {
        $inner = fn () => sell($pdo, fixedHolder(['b'], 2, 600));
        return strstr(outcome(fn () => transact($pdo, fixedHolder(['a'], 1, 600), $inner)), '(');
    },

    'persistent connection' => function (): string {
        $persistent = new PDO(getenv('DATABASE_DSN'), options: [PDO::ATTR_PERSISTENT => true]);
        return outcome(fn () => sell($persistent, fixedHolder(['seat-12'], 1, 600)));
    },

    // Each attempt starts with the narrow column. The last follows the error's advice.
    'narrow column' => function () use ($pdo, $isMysql): string {
        $pdo->exec('ALTER TABLE ticketing_fence ' . ($isMysql ? 'MODIFY token int NOT NULL' : 'ALTER token TYPE int'));
        $attempt = fn () => outcome(fn () => sell($pdo, fixedHolder(['seat-12', 'a'], 1_799_136_000_000_001, 600)));
        $error = $attempt();
        if ($isMysql) {
            $pdo->exec("SET SESSION sql_mode = ''");
            $lax = $attempt();
            if ($lax !== $error) {
                return "outside strict mode: $lax";
            }
        }
        $pdo->exec(strstr($error, 'ALTER TABLE'));
        return strstr($error, ';', before_needle: true) . ', then ' . $attempt();
    },
];
echo $journeys[$argv[1]](), "\n";
