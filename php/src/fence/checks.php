<?php

// What the fence needs of a connection and the table.

declare(strict_types=1);

namespace Ticketing\Fence;

use InvalidArgumentException;
use PDO;
use Throwable;
use Ticketing\FenceError;

const NO_TRANSACTION = 'a connection without an open transaction (to fence several holders, pass them as one array)';

function requireForFence(bool $condition, string $requirement): void
{
    if (!$condition) {
        throw new InvalidArgumentException("the fence needs $requirement");
    }
}

function checkConnection(PDO $pdo): void
{
    $driver = $pdo->getAttribute(PDO::ATTR_DRIVER_NAME);
    requireForFence(in_array($driver, ['pgsql', 'mysql'], true), "the drivers pgsql or mysql, not $driver");
    requireForFence($pdo->getAttribute(PDO::ATTR_ERRMODE) === PDO::ERRMODE_EXCEPTION, 'PDO::ERRMODE_EXCEPTION');

    // All persistent PDO objects of a data source share one session. Another one rolls it back when it is destroyed,
    // and reconnects it when it is created, so later writes would commit without the fence. On MySQL, the request
    // after an exit would also inherit a session whose writes never commit.
    $isPersistent = $pdo->getAttribute(PDO::ATTR_PERSISTENT);
    requireForFence(!$isPersistent, 'a connection that is not persistent: turn PDO::ATTR_PERSISTENT off');
}

function isUsable(PDO $pdo): bool
{
    try {
        checkConnection($pdo);
        return true;
    } catch (InvalidArgumentException) {
        return false;
    }
}

function isMysql(PDO $pdo): bool
{
    return $pdo->getAttribute(PDO::ATTR_DRIVER_NAME) === 'mysql';
}

function transactionLost(?Throwable $cause = null): FenceError
{
    return new FenceError('transaction_lost', 'the fenced transaction ended or failed before its commit', $cause);
}

function narrowColumn(PDO $pdo, ?Throwable $cause = null): InvalidArgumentException
{
    $change = isMysql($pdo) ? 'MODIFY token bigint NOT NULL' : 'ALTER token TYPE bigint';
    $message = "ticketing_fence.token is too small for this token; run ALTER TABLE ticketing_fence $change";
    return new InvalidArgumentException($message, 0, $cause);
}
