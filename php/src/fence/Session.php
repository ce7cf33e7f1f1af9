<?php

declare(strict_types=1);

namespace Ticketing\Fence;

use PDO;
use ReflectionMethod;

/**
 * Has the database keep the work in the fenced transaction, and restores the session's settings afterwards.
 * See "Fences" in client/RULES.md.
 *
 * @internal
 */
final class Session
{
    public const EARLY_COMMIT = 'only the fence may commit this transaction';

    // A commit evaluates this cursor, and fails. random() keeps the planner from evaluating it.
    private const FORBID_COMMIT = "DECLARE ticketing_fence CURSOR WITH HOLD FOR SELECT ('" . self::EARLY_COMMIT
        . "' || left(random()::text, 0))::int";

    // A pooler reports a process ID of its own. The setting would then reach its other clients, so it stays unchanged.
    private const FORBID_LATER_WRITES = "
        SELECT set_config('ticketing.read_only', 'on', false), set_config('default_transaction_read_only', 'on', false)
        WHERE pg_backend_pid() = %d AND current_setting('default_transaction_read_only') = 'off' FOR UPDATE;
        COMMIT AND CHAIN";

    // It prefers a reset to the value off, so that the session still follows the server's configuration.
    private const ALLOW_LATER_WRITES = "
        SELECT set_config('ticketing.read_only', '', false),
            CASE WHEN set_config('default_transaction_read_only', NULL, false) = 'on'
            THEN set_config('default_transaction_read_only', 'off', false) END
        WHERE current_setting('ticketing.read_only', true) = 'on' FOR UPDATE";

    // A listener may call the fence before the session is restored.
    private const PREVIOUS_SETTING = 'COALESCE(@ticketing_{}, @@{} + 0)';

    /** @var list<string> the statements that restore the session */
    private array $undo = [];

    public function __construct(public readonly PDO $pdo)
    {
    }

    /**
     * On PostgreSQL, makes every later transaction read-only. Only a committed setting outlasts a rollback, so this
     * commits and begins again. Nothing must have run in the transaction yet.
     */
    public function afterBegin(): void
    {
        if (isMysql($this->pdo)) {
            return;
        }
        // A subclass may have added a statement, such as SET LOCAL, to the BEGIN.
        $begin = new ReflectionMethod($this->pdo, 'beginTransaction');
        if (!$begin->isInternal()) {
            return;
        }
        // PHP 8.5 deprecates the older method, but only an object from PDO::connect has the newer one.
        $pid = method_exists($this->pdo, 'getPid') ? $this->pdo->getPid() : @$this->pdo->pgsqlGetPid();
        $this->undo[] = self::ALLOW_LATER_WRITES;
        $this->pdo->exec(sprintf(self::FORBID_LATER_WRITES, $pid));
    }

    /**
     * On MySQL and MariaDB, lowers the idle limits. It also turns autocommit off, so that no statement commits by
     * itself after a deadlock or an implicit commit.
     */
    public function beforeFence(Group $group): void
    {
        if (!isMysql($this->pdo)) {
            return;
        }
        $lower = '@ticketing_{} = ' . self::PREVIOUS_SETTING . ', SESSION {} = CAST(LEAST(@@{}, %d) AS UNSIGNED)';
        $restore = 'SESSION {} = CAST(' . self::PREVIOUS_SETTING . ' AS UNSIGNED), @ticketing_{} = NULL';
        $this->pdo->exec(self::set(sprintf($lower, 0), sprintf($lower, ceil($group->requireLease()))));
        $this->undo[] = self::set($restore, $restore);
    }

    /** It must follow the fence, whose write shows that the session was not read-only. */
    public function beforeWork(): void
    {
        if (!isMysql($this->pdo)) {
            $this->pdo->exec(self::FORBID_COMMIT);
            return;
        }
        $this->undo[] = 'SET SESSION TRANSACTION READ WRITE';
        $this->pdo->exec('SET SESSION TRANSACTION READ ONLY');
        $this->pdo->exec('SAVEPOINT ticketing_fence');
    }

    /** A cursor or a savepoint ends with its transaction, however that ends, so this fails in any other. */
    public function beforeCommit(): void
    {
        $onPostgresql = 'CLOSE ticketing_fence; ' . self::ALLOW_LATER_WRITES;
        $this->pdo->exec(isMysql($this->pdo) ? 'RELEASE SAVEPOINT ticketing_fence' : $onPostgresql);
    }

    /** Restores the session, once. PostgreSQL has committed that together with the work. */
    public function afterCommit(): void
    {
        if (!isMysql($this->pdo)) {
            $this->undo = [];
        }
        $this->restore();
    }

    /** Restores the session, once. On MySQL that commits, so it must follow a commit or a successful rollback. */
    public function restore(): void
    {
        foreach (array_splice($this->undo, 0) as $statement) {
            attemptSql($this->pdo, $statement);
        }
    }

    /** Applies one assignment to autocommit, and another to each idle timeout. Only MariaDB has the last three. */
    private static function set(string $autocommit, string $timeout): string
    {
        return sprintf(
            'SET %s, %s /*M! , %s, %s, %s */',
            str_replace('{}', 'autocommit', $autocommit),
            str_replace('{}', 'wait_timeout', $timeout),
            str_replace('{}', 'idle_transaction_timeout', $timeout),
            str_replace('{}', 'idle_write_transaction_timeout', $timeout),
            str_replace('{}', 'idle_readonly_transaction_timeout', $timeout),
        );
    }
}
