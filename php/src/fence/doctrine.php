<?php

// The transaction in Doctrine.

declare(strict_types=1);

namespace Ticketing\Fence;

use Doctrine\DBAL\Connection as Doctrine;
use Doctrine\DBAL\Connections\PrimaryReadReplicaConnection;
use Doctrine\DBAL\Driver;
use Doctrine\DBAL\Driver\Middleware\AbstractConnectionMiddleware;
use Doctrine\DBAL\Driver\Middleware\AbstractDriverMiddleware;
use Doctrine\ORM\EntityManagerInterface;
use PDO;
use ReflectionMethod;
use ReflectionProperty;
use SensitiveParameter;
use Throwable;

/**
 * @template T
 * @param callable(): T $work
 * @return T
 */
function transactInDoctrine(Doctrine|EntityManagerInterface $owner, Group $group, callable $work): mixed
{
    $entities = $owner instanceof EntityManagerInterface ? $owner : null;
    $db = $entities?->getConnection() ?? $owner;
    requireForFence($db->isAutoCommit(), "a connection without an open transaction: turn Doctrine's auto_commit on");
    requireForFence(!$db->isTransactionActive() && !hasNativeTransaction($db), NO_TRANSACTION);
    require_once __DIR__ . '/DoctrineGuard.php'; // it extends a class of Doctrine
    $driver = $db->getDriver();
    $native = $pdo = $session = null;
    $removeGuard = fn () => null;
    $workAndFlush = function () use ($work, $entities): mixed {
        $result = $work();
        $entities?->flush();
        return $result;
    };

    // Doctrine's transactional() would replace an error with that of a failed rollback, also after the commit.
    try {
        $db->beginTransaction();
        $native = $db->getNativeConnection();
        requireForFence($native instanceof PDO, "Doctrine's driver pdo_pgsql or pdo_mysql");
        $pdo = $native;
        checkConnection($pdo);

        // Doctrine closes a lost connection, and opens another for the next statement.
        setDoctrineDriver($db, new class ($driver) extends AbstractDriverMiddleware {
            /** @param array<string, mixed> $params */
            public function connect(#[SensitiveParameter] array $params): never
            {
                throw transactionLost();
            }
        });
        $connection = (new ReflectionProperty(Doctrine::class, '_conn'))->getValue($db);
        $session = new Session($pdo);
        if (onlyBegins($db, $connection)) {
            $session->afterBegin();
        }
        $guard = new DoctrineGuard($connection, $pdo);
        replaceDoctrineConnection($db, $connection, $guard);
        $removeGuard = fn () => replaceDoctrineConnection($db, $guard, $connection);
        $result = runFenced($session, $group, $workAndFlush);
        if ($db->getTransactionNestingLevel() !== 1) {
            throw transactionLost();
        }

        // The commit stands even if a listener then throws. Listeners also need autocommit.
        $guard->allowCommit(function () use ($group, $removeGuard, $session): void {
            $group->markCommitted();
            $removeGuard();
            $session->afterCommit();
        });
        commitInDoctrine($db, $pdo, $group);
    } catch (Throwable $error) {
        $removeGuard();
        if ($native !== null) {
            attemptCall($db->rollBack(...));
        }
        setDoctrineDriver($db, $driver);
        if ($pdo !== null) {
            resetDoctrine($db, rollBackAndRestore($pdo, $session));
        } elseif ($db->isTransactionActive()) {
            // Doctrine counts a transaction that has failed to begin, and keeps its lost connection.
            $db->close();
        }
        throw $error;
    }
    $removeGuard();
    setDoctrineDriver($db, $driver);
    $session->afterCommit();
    return $result;
}

/** Reports whether no code of the application can have added a statement, such as SET LOCAL, to Doctrine's BEGIN. */
function onlyBegins(Doctrine $db, Driver\Connection $connection): bool
{
    if (method_exists($db, 'getEventManager') && $db->getEventManager()->hasListeners('onTransactionBegin')) {
        return false;
    }
    $layers = [$db, $connection];
    $wrapped = new ReflectionProperty(AbstractConnectionMiddleware::class, 'wrappedConnection');
    while ($connection instanceof AbstractConnectionMiddleware) {
        $connection = $wrapped->getValue($connection);
        $layers[] = $connection;
    }
    foreach ($layers as $layer) {
        $begin = new ReflectionMethod($layer, 'beginTransaction');
        $vendor = strstr($begin->class, '\\', before_needle: true);
        if ($begin->getDeclaringClass()->isAnonymous() || !in_array($vendor, ['Doctrine', 'Symfony'], true)) {
            return false;
        }
    }
    return $connection instanceof Driver\PDO\Connection;
}

/** A middleware may throw after the commit, before the guard learns of it. */
function commitInDoctrine(Doctrine $db, PDO $pdo, Group $group): void
{
    try {
        $db->commit();
    } catch (Throwable $error) {
        if (!$pdo->inTransaction() && !isFailedCommit($error)) {
            $group->markCommitted();
        }
        throw $error;
    }
}

/** Reports whether PDO's own commit has thrown the error or one of its causes. */
function isFailedCommit(Throwable $error): bool
{
    for ($cause = $error; $cause !== null; $cause = $cause->getPrevious()) {
        $origin = $cause->getTrace()[0] ?? [];
        if (($origin['class'] ?? null) === PDO::class && $origin['function'] === 'commit') {
            return true;
        }
    }
    return false;
}

/** Finds a transaction that Doctrine does not know of, such as that of Symfony's PdoSessionHandler. */
function hasNativeTransaction(Doctrine $db): bool
{
    $native = $db->isConnected() ? $db->getNativeConnection() : null;
    if (!$native instanceof PDO || !$native->inTransaction()) {
        return false;
    }

    // On PostgreSQL, a lost connection also claims to be in a transaction.
    return attemptCall(fn () => $native->query('SELECT 1')) !== null;
}

/** Doctrine has no setting that turns reconnects off, and no setter. Its version 4 has renamed the property. */
function setDoctrineDriver(Doctrine $db, Driver $driver): void
{
    $name = property_exists(Doctrine::class, '_driver') ? '_driver' : 'driver';
    (new ReflectionProperty(Doctrine::class, $name))->setValue($db, $driver);
}

/** It does nothing if Doctrine has closed the old connection meanwhile. */
function replaceDoctrineConnection(Doctrine $db, Driver\Connection $old, Driver\Connection $new): void
{
    $replace = fn (?Driver\Connection $connection) => $connection === $old ? $new : $connection;
    $current = new ReflectionProperty(Doctrine::class, '_conn');
    $current->setValue($db, $replace($current->getValue($db)));
    if ($db instanceof PrimaryReadReplicaConnection) {
        $all = new ReflectionProperty(PrimaryReadReplicaConnection::class, 'connections');
        $all->setValue($db, array_map($replace, $all->getValue($db)));
    }
}

/** After a failed rollback, Doctrine keeps its nesting level, or would refuse to commit the next transaction. */
function resetDoctrine(Doctrine $db, bool $isAlive): void
{
    if (!$isAlive || $db->isTransactionActive()) {
        $db->close();
    }
    attemptCall(function () use ($db): void {
        $db->beginTransaction();
        $db->rollBack();
    });
}
