<?php

declare(strict_types=1);

namespace Ticketing;

use Doctrine\DBAL\Connection as Doctrine;
use Doctrine\ORM\EntityManagerInterface;
use Illuminate\Database\Connection as Laravel;
use InvalidArgumentException;
use PDO;
use Throwable;

/**
 * Begins a transaction, fences it, calls $work and commits. It rolls back after any exception.
 *
 * Laravel and Doctrine run the transaction themselves. Otherwise they would replace a connection that the idle limit
 * has closed, and write without the fence. An entity manager is flushed before the commit, and closed after an
 * exception.
 *
 * @template T
 * @param PDO|Laravel|Doctrine|EntityManagerInterface $pdo the connection, which must not be in a transaction
 * @param Holder|array<Holder> $holder one or several, such as the carts of a group; each must pass
 * @param callable(): T $work must use that connection
 * @param bool $ownPdo declares that no framework owns the PDO object, which is needed once one of them is loaded
 * @return T
 * @throws FenceError
 * @throws InvalidArgumentException before $work is called, if the fence cannot protect it
 */
function transact(
    PDO|Laravel|Doctrine|EntityManagerInterface $pdo,
    Holder|array $holder,
    callable $work,
    bool $ownPdo = false,
): mixed {
    // Composer loads this file in every web request, and few of them fence.
    require_once __DIR__ . '/checks.php';
    require_once __DIR__ . '/Group.php';
    require_once __DIR__ . '/cleanup.php';
    require_once __DIR__ . '/Session.php';
    require_once __DIR__ . '/tokens.php';
    require_once __DIR__ . '/pdo.php';
    require_once __DIR__ . '/laravel.php';
    require_once __DIR__ . '/doctrine.php';

    try {
        $group = new Fence\Group($holder);
        $group->requireLease();
        $result = match (true) {
            $pdo instanceof PDO => Fence\transactOnPdo($pdo, $group, $work, $ownPdo),
            $pdo instanceof Laravel => Fence\transactInLaravel($pdo, $group, $work),
            default => Fence\transactInDoctrine($pdo, $group, $work),
        };
    } catch (Throwable $error) {
        // Otherwise a later flush would store the pending changes without the fence.
        if ($pdo instanceof EntityManagerInterface && $pdo->isOpen()) {
            $pdo->close();
        }
        throw $error;
    }
    $group->markCommitted();
    return $result;
}
