<?php

// The scenarios for Doctrine. See frameworks_test.go.

declare(strict_types=1);

namespace Shop;

use Closure;
use Doctrine\DBAL\Connection;
use Doctrine\DBAL\Connections\PrimaryReadReplicaConnection;
use Doctrine\DBAL\DriverManager;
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

    public static Connection $db;
}

// phpcs:ignore PSR1.Classes.ClassDeclaration.MultipleClasses -- the fence must not initialize this class
final class Unused
{
    public static int $value = \NeverLoaded::VALUE;
}

function connect(): Connection
{
    $source = database();
    $params = [...$source, 'driver' => "pdo_$source[driver]", 'port' => (int) $source['port']];
    if (str_contains(SCENARIO, 'replica')) {
        $params += ['wrapperClass' => PrimaryReadReplicaConnection::class, 'primary' => $params];
        $params += ['replica' => [$params['primary']]];
    }
    return DriverManager::getConnection($params);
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

function remembered(?Connection $db = null): Connection
{
    static $remembered;
    return $remembered ??= $db;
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

    // As in a controller, the connection is several references away from the work.
    $service = (object) ['repositories' => [$entities->getRepository(Seat::class)], 'entities' => $entities];
    $goOn = function () use ($service): void {
        $db = $service->entities->getConnection();
        stall($db->getNativeConnection());
        ignoring(fn () => order($db));
        ignoring(fn () => order($db));
        ignoring(fn () => $db->transactional(fn () => order($db)));
    };
    return match (SCENARIO) {
        'entity manager', 'with a replica' => [$entities, $stallAndSell],
        'caught', 'caught with a replica' => [$db, $goOn],
        'caught with PDO', 'PDO of a replica' => [$db->getNativeConnection(), $goOn],
        'close' => [$db, function () use ($db): void {
            stall($db->getNativeConnection());
            $db->close();
            order($db);
        }],
        'flush' => [$entities, $sell],
        'flush with PDO' => [$db->getNativeConnection(), function () use ($entities, $sell): void {
            $sell();
            $entities->flush();
        }],
        'static property' => [
            (Seat::$db = $db)->getNativeConnection(),
            fn () => Seat::$db->transactional(order(...)),
        ],
        'static variable' => [
            remembered($db)->getNativeConnection(),
            fn () => remembered()->transactional(order(...)),
        ],
        'own PDO' => [$own = new PDO(getenv('DATABASE_DSN')), function () use ($own, $entities): void {
            $own->prepare('INSERT INTO sales VALUES (?, 1)')->execute([$entities->find(Seat::class, SEAT)->id]);
        }],
        'own PDO beside much data' => ownPdoBesideMuchData(),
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

// This is a function, so that no global variable leads the fence to the connection.
function main(): void
{
    $db = connect();
    [$connection, $work] = scenario(entityManager($db), $db);
    report($connection, 1, LEASE_SECONDS, $work);
    report($db, 3, 600, function () use ($db): void {
        $db->insert('sales', ['seat' => SEAT, 'buyer' => 3]);
    });
    if (settings($db->getNativeConnection()) != settings(new PDO(getenv('DATABASE_DSN')))) {
        echo "the settings have changed\n";
    }
}

main();
