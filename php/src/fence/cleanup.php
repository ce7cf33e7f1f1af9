<?php

// The cleanup after a transaction.

declare(strict_types=1);

namespace Ticketing\Fence;

use Closure;
use PDO;
use PDOException;
use Throwable;

/** Reports whether the connection still works. */
function rollBackAndRestore(PDO $pdo, ?Session $session): bool
{
    $isAlive = attemptSql($pdo, 'ROLLBACK');
    if ($isAlive) {
        $session?->restore();
    }
    return $isAlive;
}

/** Runs a statement that is superfluous if the connection has ended, and reports whether it succeeded. */
function attemptSql(PDO $pdo, string $statement): bool
{
    try {
        $pdo->exec($statement);
        return true;
    } catch (PDOException) {
        return false;
    }
}

/** Calls a function whose failure must not change the outcome of the transaction. It returns null after a failure. */
function attemptCall(Closure $call): mixed
{
    try {
        return $call();
    } catch (Throwable) {
        return null;
    }
}
