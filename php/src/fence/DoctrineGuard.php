<?php

declare(strict_types=1);

namespace Ticketing\Fence;

use Closure;
use Doctrine\DBAL\Driver\Connection;
use Doctrine\DBAL\Driver\Middleware\AbstractConnectionMiddleware;
use Doctrine\DBAL\Driver\Result;
use Doctrine\DBAL\Driver\Statement;
use PDO;

/**
 * Stands between Doctrine and its connection during a fenced transaction, and keeps the work in that transaction.
 * The signatures suit DBAL 3 and 4.
 *
 * @internal
 */
final class DoctrineGuard extends AbstractConnectionMiddleware
{
    private ?Closure $committed = null;

    public function __construct(Connection $connection, private readonly PDO $pdo)
    {
        parent::__construct($connection);
    }

    /** Lets the next commit pass, and calls $committed after it, before Doctrine calls any listener. */
    public function allowCommit(Closure $committed): void
    {
        $this->committed = $committed;
    }

    /** Doctrine asks for this only outside a transaction, as for a flush after the work has rolled back. */
    public function beginTransaction(): never
    {
        throw transactionLost();
    }

    public function commit(): void
    {
        $committed = $this->committed ?? throw transactionLost();
        parent::commit();
        $committed();
    }

    public function prepare(string $sql): Statement
    {
        $this->requireTransaction();
        return parent::prepare($sql);
    }

    public function query(string $sql): Result
    {
        $this->requireTransaction();
        return parent::query($sql);
    }

    public function exec(string $sql): int
    {
        $this->requireTransaction();
        return (int) parent::exec($sql);
    }

    /** After a rollback, PostgreSQL would commit each write by itself. On MySQL, autocommit is off. */
    private function requireTransaction(): void
    {
        if (!isMysql($this->pdo) && !$this->pdo->inTransaction()) {
            throw transactionLost();
        }
    }
}
