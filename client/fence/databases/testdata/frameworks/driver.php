<?php

// Runs a scenario of laravel.php or doctrine.php. frameworks_test.go describes the arguments and the output.

declare(strict_types=1);

require __DIR__ . '/../holder.php';

define('SCENARIO', $argv[1]);
define('SEAT', $argv[2]);
define('LEASE_SECONDS', (float) $argv[3]);

/** @return array<string, string> the fields of DATABASE_DSN, and its driver */
function database(): array
{
    [$driver, $fields] = explode(':', getenv('DATABASE_DSN'), 2);
    parse_str(strtr($fields, ';', '&'), $values);
    return ['driver' => $driver, ...$values];
}

/** Waits until the successor has bought the seat. */
function stall(PDO $pdo): void
{
    $query = database()['driver'] === 'mysql' ? 'SELECT CONNECTION_ID()' : 'SELECT pg_backend_pid()';
    echo 'stalled ', $pdo->query($query)->fetchColumn(), "\n";
    fgets(STDIN);
}

/** Calls a function as a program does that catches its exception and goes on. */
function ignoring(Closure $call): void
{
    try {
        $call();
    } catch (Exception) {
        return;
    }
}

/** Returns one text that ends the transaction, and then stores an order of buyer 1. */
function escapingText(): string
{
    return "ROLLBACK; INSERT INTO sales VALUES ('" . SEAT . "', 1); COMMIT";
}

/** @return list<mixed> */
function settings(PDO $pdo): array
{
    $query = database()['driver'] === 'mysql'
        ? 'SELECT @@autocommit, @@wait_timeout, @@tx_read_only'
        : "SELECT current_setting('idle_in_transaction_session_timeout'), current_setting('transaction_read_only')";
    return $pdo->query($query)->fetch(PDO::FETCH_NUM);
}

/** Prints the outcome, and shows a mark on the holder that differs from it. */
function report(mixed $connection, int $token, float $seconds, callable $work): void
{
    $holder = $GLOBALS['holder'] = Ticketing\fixedHolder([SEAT], $token, $seconds);
    try {
        $result = Ticketing\transact($connection, $holder, $work, ownPdo: str_starts_with(SCENARIO, 'own PDO'));
        echo $holder->fenced ? 'committed' : 'unmarked', $result === null ? '' : " $result", "\n";
        return;
    } catch (Ticketing\FenceError $error) {
        $outcome = $error->reason;
    } catch (InvalidArgumentException $error) {
        $outcome = "rejected: {$error->getMessage()}";
    } catch (Exception $error) {
        $outcome = 'failed: ' . strtr($error->getMessage(), "\n", ' ');
    }
    echo $holder->fenced ? 'after the commit, ' : '', "$outcome\n";
}
