<?php

// The scenarios for Doctrine. See frameworks_test.go.

declare(strict_types=1);

namespace Shop;

use Closure;
use Doctrine\DBAL\Connection;
use Doctrine\DBAL\Connections\PrimaryReadReplicaConnection;
use Doctrine\DBAL\Driver;
use Doctrine\DBAL\Driver\Middleware\AbstractConnectionMiddleware;
use Doctrine\DBAL\Driver\Middleware\AbstractDriverMiddleware;
use Doctrine\DBAL\DriverManager;
use Doctrine\DBAL\Event\TransactionCommitEventArgs;
use Doctrine\DBAL\Events;
use Doctrine\DBAL\LockMode;
use Doctrine\ORM\Configuration;
use Doctrine\ORM\EntityManager;
use Doctrine\ORM\Mapping as ORM;
use PDO;
use RuntimeException;

require 'Doctrine/ORM/autoload.php';
require __DIR__ . '/driver.php';

#[ORM\Entity, ORM\Table(name: 'seats')]
class Seat
{
    #[ORM\Id, ORM\Column]
    public string $id;

    #[ORM\Column(nullable: true)]
    public ?int $buyer;
}

function connect(): Connection
{
    $source = database();
    $params = [...$source, 'driver' => "pdo_$source[driver]", 'port' => (int) $source['port']];
    $params['persistent'] = SCENARIO === 'persistent';
    if (str_contains(SCENARIO, 'replica')) {
        $params += ['wrapperClass' => PrimaryReadReplicaConnection::class, 'primary' => $params];
        $params += ['replica' => [$params['primary']]];
    }
    $config = (new Configuration())->setMiddlewares([commitMiddleware()]);
    $db = DriverManager::getConnection($params, $config);
    $db->getEventManager()->addEventListener(Events::onTransactionCommit, new class {
        public function onTransactionCommit(TransactionCommitEventArgs $event): void
        {
            // A flush commits a nested transaction.
            if (!$event->getConnection()->isTransactionActive()) {
                onceIn('failing listener', fn () => throw new RuntimeException('no mail'));
                onceIn('failing listener that writes', function () use ($event): never {
                    order($event->getConnection());
                    throw new RuntimeException('no mail');
                });
            }
        }
    });
    return $db;
}

/** Calls a function the first time that it is reached in the named scenario. */
function onceIn(string $scenario, Closure $call): void
{
    static $isDone = false;
    if ($scenario === SCENARIO && !$isDone) {
        $isDone = true;
        $call();
    }
}

function commitMiddleware(): Driver\Middleware
{
    return new class implements Driver\Middleware {
        public function wrap(Driver $driver): Driver
        {
            return new class ($driver) extends AbstractDriverMiddleware {
                public function connect(array $params): Driver\Connection
                {
                    return watchCommits(parent::connect($params));
                }
            };
        }
    };
}

function watchCommits(Driver\Connection $connection): Driver\Connection
{
    return new class ($connection) extends AbstractConnectionMiddleware {
        public function commit(): bool
        {
            onceIn('vetoing middleware', fn () => throw new RuntimeException('declined'));
            onceIn('lost at the commit', fn () => stall($this->getNativeConnection()));
            $result = parent::commit();
            onceIn('failing middleware', fn () => throw new RuntimeException('no mail'));
            return $result;
        }
    };
}

function entityManager(Connection $db): EntityManager
{
    $config = new Configuration();
    $config->setMetadataDriverImpl(new ORM\Driver\AttributeDriver([]));
    $config->setProxyDir(sys_get_temp_dir());
    $config->setProxyNamespace('Proxies');
    return new EntityManager($db, $config);
}

function order(Connection $db): void
{
    $db->insert('sales', ['seat' => SEAT, 'buyer' => 1]);
}

/** @return array{PDO, Closure} the arguments for the fence */
function ownPdo(EntityManager $entities): array
{
    $own = new PDO(getenv('DATABASE_DSN'));
    return [$own, function () use ($own, $entities): void {
        $own->prepare('INSERT INTO sales VALUES (?, 1)')->execute([$entities->find(Seat::class, SEAT)->id]);
    }];
}

/** @return array{PDO|Connection|EntityManager, Closure} the arguments for the fence */
function scenario(EntityManager $entities, Connection $db): array
{
    $sell = function () use ($entities): string {
        $entities->find(Seat::class, SEAT, LockMode::PESSIMISTIC_WRITE)->buyer = 1;
        return 'sold';
    };
    $stallAndSell = function () use ($entities): void {
        $seat = $entities->find(Seat::class, SEAT, LockMode::PESSIMISTIC_WRITE);
        stall($entities->getConnection()->getNativeConnection());
        $seat->buyer = 1;
    };
    $goOn = function () use ($db): void {
        stall($db->getNativeConnection());
        ignoring(fn () => order($db));
        ignoring(fn () => order($db));
        ignoring(fn () => $db->transactional(fn () => order($db)));
    };
    $writeAfterRollback = function () use ($db): void {
        $db->executeStatement('ROLLBACK');
        $insert = "INSERT INTO sales VALUES ('" . SEAT . "', 1)";
        ignoring(fn () => order($db));
        ignoring(fn () => $db->executeStatement($insert));
        ignoring(fn () => $db->executeQuery($insert));
    };
    return match (SCENARIO) {
        'entity manager', 'with a replica' => [$entities, $stallAndSell],
        'caught', 'caught at the idle limit', 'caught with a replica' => [$db, $goOn],
        'PDO', 'PDO of a replica' => [$db->getNativeConnection(), $goOn],
        'close' => [$db, function () use ($db): void {
            stall($db->getNativeConnection());
            $db->close();
            order($db);
        }],
        'failing listener', 'failing middleware', 'vetoing middleware', 'lost at the commit' => [$entities, $sell],
        'flush', 'persistent', 'failing listener that writes' => [$entities, $sell],
        'write after a rollback statement' => [$db, $writeAfterRollback],
        'write after a rollback statement with a replica' => [$db, $writeAfterRollback],
        'text with a rollback' => [$db, fn () => $db->executeStatement(escapingText())],
        'flush after a rollback' => [$entities, function () use ($db, $sell): void {
            $sell();
            $db->rollBack();
        }],
        'early commit' => [$db, function () use ($db): void {
            order($db);
            $db->commit();
        }],
        'flush in the work' => [$db, function () use ($entities, $sell): void {
            $sell();
            $entities->flush();
        }],
        'nested' => [$db, fn () => $db->transactional(order(...))],
        'own PDO', 'undeclared own PDO' => ownPdo($entities),
        'exception' => [$entities, function () use ($entities, $sell): void {
            $sell();
            $entities->flush();
            throw new RuntimeException('declined');
        }],
        'open nested transaction' => [$db, function () use ($db): void {
            $db->beginTransaction();
            order($db);
        }],
    };
}

function beginOnLostConnection(EntityManager $entities, Connection $db): void
{
    stall($db->getNativeConnection());
    if (SCENARIO === 'known to be lost before the fence') {
        ignoring(fn () => $db->fetchOne('SELECT 1'));
    }
    report($entities, 1, LEASE_SECONDS, fn () => null);
}

function flushAfterExpiry(EntityManager $entities): void
{
    $entities->find(Seat::class, SEAT)->buyer = 1;
    report($entities, 1, 0, fn () => null);
    ignoring($entities->flush(...));
}

/** The refusal must leave the other transaction intact. */
function beginInTransactionOfPdo(Connection $db): void
{
    $db->getNativeConnection()->beginTransaction();
    order($db);
    report($db, 1, LEASE_SECONDS, fn () => order($db));
    $db->getNativeConnection()->commit();
}

function beginWithoutAutoCommit(Connection $db): void
{
    $db->setAutoCommit(false);
    report($db, 1, LEASE_SECONDS, fn () => order($db));
    $db->setAutoCommit(true);
}

function runScenario(EntityManager $entities, Connection $db): void
{
    [$connection, $work] = scenario($entities, $db);
    report($connection, 1, LEASE_SECONDS, $work);
}

function main(): void
{
    $db = connect();
    $entities = entityManager($db);
    match (SCENARIO) {
        'lost before the fence', 'known to be lost before the fence' => beginOnLostConnection($entities, $db),
        'pending at the expiry' => flushAfterExpiry($entities),
        'transaction on the PDO' => beginInTransactionOfPdo($db),
        'no auto-commit' => beginWithoutAutoCommit($db),
        default => runScenario($entities, $db),
    };
    report($db, 3, 600, function () use ($db): void {
        $db->insert('sales', ['seat' => SEAT, 'buyer' => 3]);
    });
    if (settings($db->getNativeConnection()) != settings(new PDO(getenv('DATABASE_DSN')))) {
        echo "the settings have changed\n";
    }
}

main();
