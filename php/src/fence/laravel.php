<?php

// The transaction in Laravel.

declare(strict_types=1);

namespace Ticketing\Fence;

use ArrayObject;
use Closure;
use Illuminate\Database\Connection as Laravel;
use Illuminate\Database\DatabaseTransactionsManager;
use PDO;
use ReflectionProperty;
use Throwable;
use WeakMap;

/**
 * @template T
 * @param callable(): T $work
 * @return T
 */
function transactInLaravel(Laravel $db, Group $group, callable $work): mixed
{
    requireForFence($db->transactionLevel() === 0 && !$db->getPdo()?->inTransaction(), NO_TRANSACTION);

    // A model that was read through "name::write" saves itself through "name", which is another connection.
    $name = (string) $db->getName();
    $isPlain = (string) $db->getNameWithReadWriteType() === $name;
    requireForFence($isPlain, "a name without a suffix: call transact(DB::connection('$name'), \$holder, \$work)");
    $pdo = $session = $failure = null;
    $working = $hasPassed = $hasEnded = false;

    // Laravel repeats a statement on a new connection when its transaction level is 0. A nested transaction that fails
    // to roll back resets that level, and $work may catch the exception and go on. After a ROLLBACK statement,
    // PostgreSQL would commit each write by itself.
    $isIntact = function () use ($db, &$pdo, &$hasEnded): bool {
        $isSame = !$hasEnded && $db->transactionLevel() > 0 && $db->getRawPdo() === $pdo;
        return $isSame && (isMysql($pdo) || $pdo->inTransaction());
    };
    $stopWatching = watchLaravel($db, function () use ($db, $isIntact, &$working, &$session): void {
        if ($working && !$isIntact()) {
            throw transactionLost();
        }
        // Listeners of the rollback need autocommit, and run before transaction() returns.
        if ($db->transactionLevel() === 0) {
            $session?->restore();
        }
    });

    $onStep = function (string $step) use ($db, $group, &$working, &$hasEnded, &$hasPassed, &$session): void {
        // This precedes Laravel's listeners, whose statements must stay in the fenced transaction.
        if ($step === 'begin' && $session === null) {
            $session = new Session($db->getPdo());
            if (isUsable($session->pdo)) {
                $session->afterBegin();
            }
        }

        // A transaction that the work begins after its own commit or rollback would pass for the fenced one.
        $hasEnded = $hasEnded || ($working && $step === 'begin' && $db->transactionLevel() === 1);

        // The commit stands even if one of its callbacks or listeners then throws. They also need autocommit.
        if ($hasPassed && $step === 'commit' && $db->transactionLevel() === 0) {
            $hasPassed = false;
            $group->markCommitted();
            $session->afterCommit();
        }
    };
    $stopWatchingSteps = watchLaravelSteps($db, $onStep);
    $fenced = function () use ($db, $group, $work, $isIntact, &$pdo, &$session, &$failure, &$working, &$hasPassed) {
        $pdo = $db->getPdo();
        $working = true;
        try {
            checkConnection($pdo);
            $result = runFenced($session, $group, $work);
            $hasPassed = $isIntact() && $db->transactionLevel() === 1;
            return $hasPassed ? $result : throw transactionLost();
        } catch (Throwable $failure) {
            $working = false;
            rollBackLaravel($db, $pdo);
            throw $failure;
        } finally {
            $working = false;
        }
    };
    try {
        $result = $db->transaction($fenced);
    } catch (Throwable $error) {
        $isAlive = $pdo === null || rollBackAndRestore($pdo, $session);
        if (!$isAlive || $db->transactionLevel() > 0) {
            $db->disconnect();
            attemptCall($db->reconnect(...));
        }
        throw $failure ?? $error;
    } finally {
        $stopWatchingSteps();
        $stopWatching();
    }
    $session->afterCommit();
    return $result;
}

/**
 * Rolls back every level that the work has left open. Laravel 8 drops the afterCommit callbacks only if its rollback
 * succeeds, which needs a transaction.
 */
function rollBackLaravel(Laravel $db, PDO $pdo): void
{
    if ($db->transactionLevel() === 0) {
        attemptSql($pdo, 'ROLLBACK');
        return;
    }
    if (!$pdo->inTransaction()) {
        attemptSql($pdo, 'BEGIN');
    }
    attemptCall(fn () => $db->rollBack(0));
}

/** Calls $check before each statement of the connection, until the returned function is called. */
function watchLaravel(Laravel $db, Closure $check): Closure
{
    // Laravel cannot remove a callback, so each connection gets one, which runs the current checks.
    static $checksOf = new WeakMap();
    if (!isset($checksOf[$db])) {
        $checks = $checksOf[$db] = new ArrayObject();
        $db->beforeExecuting(static function () use ($checks): void {
            foreach ($checks->getArrayCopy() as $check) {
                $check();
            }
        });
    }
    $checksOf[$db][spl_object_id($check)] = $check;
    return fn () => $checksOf[$db]->offsetUnset(spl_object_id($check));
}

/**
 * Calls $onStep with "begin", "commit" or another step that the connection has taken, until the returned function is
 * called.
 *
 * Laravel tells its transaction manager of a commit before any callback or listener runs. A callback would not do,
 * because recent versions begin with those of nested transactions, and a connection without a manager has none.
 */
function watchLaravelSteps(Laravel $db, Closure $onStep): Closure
{
    $property = new ReflectionProperty(Laravel::class, 'transactionsManager');
    $manager = $property->getValue($db);
    $db->setTransactionManager(new class ($manager ?? new DatabaseTransactionsManager(), $onStep) {
        public function __construct(private readonly object $manager, private readonly Closure $onStep)
        {
        }

        /** @param list<mixed> $arguments */
        public function __call(string $method, array $arguments): mixed
        {
            ($this->onStep)($method);
            return $this->manager->$method(...$arguments);
        }
    });
    return fn () => $property->setValue($db, $manager);
}
