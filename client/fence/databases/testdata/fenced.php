<?php

// Runs statements in a fenced transaction of the PHP package, and prints the outcome. "freeze" waits until standard
// input closes. "own transaction" calls a function that begins, writes and commits, and rolls back after an error.
// With TENANT, each transaction begins by setting shop.tenant.
//
//   php fenced.php TOKEN SECONDS KEYS STATEMENT...

declare(strict_types=1);

require __DIR__ . '/holder.php';

function writeInOwnTransaction(PDO $pdo): void
{
    try {
        $pdo->beginTransaction();
        $pdo->exec("INSERT INTO sales VALUES ('note', 1)");
        $pdo->commit();
    } catch (PDOException) {
        if ($pdo->inTransaction()) {
            $pdo->rollBack();
        }
    }
}

[, $token, $seconds, $keys] = $argv;
$statements = array_slice($argv, 4);
$source = getenv('DATABASE_DSN');
$pdo = getenv('TENANT') === false ? new PDO($source) : new class ($source) extends PDO {
    public function beginTransaction(): bool
    {
        parent::beginTransaction();
        $this->exec('SET LOCAL shop.tenant = ' . $this->quote(getenv('TENANT')));
        return true;
    }
};
$settings = fn () => $pdo->query($pdo->getAttribute(PDO::ATTR_DRIVER_NAME) === 'mysql'
    ? 'SELECT @@autocommit, @@wait_timeout, /*M! @@tx_read_only, */ 0'
    : "SELECT current_setting('idle_in_transaction_session_timeout'), current_setting('transaction_read_only')")
    ->fetchAll();
$before = $settings();
$holder = Ticketing\fixedHolder(explode(' ', $keys), (int) $token, (float) $seconds);
try {
    Ticketing\transact($pdo, $holder, function () use ($pdo, $statements): void {
        foreach ($statements as $statement) {
            if ($statement === 'freeze') {
                echo "frozen\n";
                stream_get_contents(STDIN);
            } elseif ($statement === 'own transaction') {
                writeInOwnTransaction($pdo);
            } else {
                $pdo->exec($statement);
            }
        }
    });
    echo $holder->fenced ? "committed\n" : "unmarked\n";
} catch (Ticketing\FenceError $error) {
    echo $holder->fenced ? "marked\n" : "$error->reason\n";
} catch (PDOException) {
    echo $holder->fenced ? "marked\n" : "failed\n";
}
if (!in_array('freeze', $statements, true) && $settings() !== $before) {
    echo "the settings have changed\n";
}
