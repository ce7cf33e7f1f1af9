<?php

// The scenarios for Laravel. See frameworks_test.go.

declare(strict_types=1);

namespace Shop;

use Closure;
use Illuminate\Container\Container;
use Illuminate\Database\Capsule\Manager;
use Illuminate\Database\Connection;
use Illuminate\Database\DatabaseTransactionsManager;
use Illuminate\Database\Eloquent\Model;
use Illuminate\Database\Events\TransactionCommitted;
use Illuminate\Database\Events\TransactionRolledBack;
use Illuminate\Events\Dispatcher;
use Illuminate\Support\Facades\DB;
use PDO;
use ReflectionProperty;
use RuntimeException;
use Ticketing\Holder;

use function Ticketing\fixedHolder;
use function Ticketing\transact;

require 'Illuminate/Database/autoload.php';
require 'Illuminate/Events/autoload.php';
require __DIR__ . '/driver.php';

final class Seat extends Model
{
    public $timestamps = false;
    protected $keyType = 'string';
}

function boot(): Manager
{
    $source = database();
    $config = [...$source, 'database' => $source['dbname'], 'username' => $source['user'], 'password' => ''];
    $laravel = new Manager();
    $laravel->addConnection($config);
    $laravel->addConnection($config, 'named');
    $laravel->addConnection([...$config, 'read' => ['sticky' => false], 'write' => ['sticky' => false]], 'split');
    $laravel->addConnection([...$config, 'options' => [PDO::ATTR_PERSISTENT => true]], 'persistent');
    $laravel->setEventDispatcher(new Dispatcher($laravel->getContainer()));
    if (!in_array(SCENARIO, ['commit listener', 'fence in a listener', 'failing listener'], true)) {
        $laravel->getContainer()->instance('db.transactions', new DatabaseTransactionsManager());
    }
    $laravel->getContainer()->instance('db', $laravel->getDatabaseManager());
    match (SCENARIO) {
        'without Eloquent', 'PDO without Eloquent' => null,
        'the facade', 'PDO of the facade' => DB::setFacadeApplication($laravel->getContainer()),
        'the container', 'PDO of the container' => Container::setInstance($laravel->getContainer()),
        'the global Capsule', 'PDO of the global Capsule' => $laravel->setAsGlobal(),
        default => $laravel->bootEloquent(),
    };
    return $laravel;
}

function order(Connection $db): void
{
    $db->table('sales')->insert(['seat' => SEAT, 'buyer' => 1]);
}

/** Returns work that stalls on the connection of the model. */
function sale(?string $name = null): Closure
{
    return static function () use ($name): void {
        $seat = Seat::on($name)->lockForUpdate()->find(SEAT);
        stall($seat->getConnection()->getPdo());
        $seat->buyer = 1;
        $seat->save();
    };
}

/** Returns work that stalls, calls $fail, ignores its exception, and writes in every way that it can. */
function goingOn(Connection $db, Closure $fail): Closure
{
    return function () use ($db, $fail): void {
        ignoring($fail);
        ignoring(fn () => order($db));
        ignoring(fn () => order($db));
        ignoring(fn () => $db->transaction(fn () => order($db), 3));
    };
}

/** Returns work that captures no connection, and finds it as the scenario says. */
function orderThroughStatics(): Closure
{
    return static function (): void {
        $db = match (SCENARIO) {
            'the facade', 'PDO of the facade' => DB::connection(),
            'the container', 'PDO of the container' => Container::getInstance()->make('db')->connection(),
            'the global Capsule', 'PDO of the global Capsule' => Manager::connection(),
        };
        stall($db->getPdo());
        order($db);
    };
}

/** Returns work that outlasts its lease in a live transaction, and uses Eloquent while its own connection is busy. */
function lateWork(PDO $own): Closure
{
    return function () use ($own): string {
        (new ReflectionProperty(Holder::class, 'seconds'))->setValue($GLOBALS['holder'], 0.0);
        $own->prepare('INSERT INTO sales VALUES (?, 1)')->execute([SEAT]);
        if (database()['driver'] === 'mysql') {
            $own->prepare('UPDATE seats SET buyer = LAST_INSERT_ID(1) WHERE id = ?')->execute([SEAT]);
            Seat::find(SEAT);
            $id = $own->lastInsertId();
            $own->setAttribute(PDO::MYSQL_ATTR_USE_BUFFERED_QUERY, false);
            foreach ($own->query('SELECT 1 UNION SELECT 2') as $row) {
                Seat::find(SEAT);
            }
            return $id === '1' ? 'sold' : 'without an ID';
        }
        $own->exec('SAVEPOINT attempt');
        ignoring(fn () => $own->exec('SELECT 1 / 0'));
        Seat::find(SEAT);
        $own->exec('ROLLBACK TO SAVEPOINT attempt');
        $own->prepare('UPDATE seats SET buyer = 1 WHERE id = ?')->execute([SEAT]);
        return 'sold';
    };
}

function orderTwice(Connection $db): void
{
    order($db);
    $db->transaction(fn () => order($db));
}

/** @return array{PDO|Connection, Closure} the arguments for the fence */
function scenario(Manager $laravel, Connection $db): array
{
    $stallAndOrder = function () use ($db): void {
        stall($db->getPdo());
        order($db);
    };
    switch (SCENARIO) {
        case 'connection':
        case 'named':
        case 'split':
        case 'persistent':
            return [$db, sale($db->getName())];
        case 'split::write':
            return [$laravel->getConnection(SCENARIO), sale(SCENARIO)];
        case 'PDO':
        case 'PDO of named':
        case 'PDO of split':
            return [$db->getPdo(), sale($db->getName())];
        case 'without Eloquent':
            return [$db, $stallAndOrder];
        case 'the facade':
        case 'the container':
        case 'the global Capsule':
            return [$db, orderThroughStatics()];
        case 'PDO without Eloquent':
            return [$db->getPdo(), $stallAndOrder];
        case 'PDO of the facade':
        case 'PDO of the container':
        case 'PDO of the global Capsule':
            return [$db->getPdo(), orderThroughStatics()];
        case 'read PDO of split':
            return [$db->getReadPdo(), sale('split')];
        case 'replaced PDO':
            $replaced = $db->getPdo();
            $db->reconnect();
            return [$replaced, sale()];
        case 'caught':
            return [$db, goingOn($db, $stallAndOrder)];
        case 'caught in nested attempts':
            return [$db, goingOn($db, fn () => $db->transaction($stallAndOrder, 3))];
        case 'reconnect':
            return [$db, goingOn($db, function () use ($db): void {
                stall($db->getPdo());
                $db->reconnect();
            })];
        case 'early rollback':
            return [$db, function () use ($db): void {
                $db->rollBack();
                order($db);
            }];
        case 'transaction after a rollback':
            return [$db, function () use ($db): void {
                $db->rollBack();
                $db->transaction(fn () => order($db));
            }];
        case 'rollback statement':
            return [$db, function () use ($db): void {
                $db->afterCommit(fn () => order($db));
                $db->getPdo()->exec('ROLLBACK');
            }];
        case 'text with a rollback':
            return [$db, fn () => $db->unprepared(escapingText())];
        case 'open nested transaction':
            return [$db, function () use ($db): void {
                $db->beginTransaction();
                order($db);
            }];
        case 'open transaction':
            $db->beginTransaction();
            return [$db, fn () => order($db)];
        case 'own PDO':
        case 'undeclared own PDO':
            $own = new PDO(getenv('DATABASE_DSN'));
            return [$own, function () use ($own): string {
                $own->prepare('INSERT INTO sales VALUES (?, 1)')->execute([Seat::find(SEAT)->id]);
                return 'sold';
            }];
        case 'own PDO after the lease':
            $own = new PDO(getenv('DATABASE_DSN'));
            return [$own, lateWork($own)];
        case 'disconnected':
            $db->disconnect();
            return [$db, fn () => order($db)];
        case 'nested':
            return [$db, function () use ($db): string {
                $db->transaction(fn () => order($db));
                ignoring(fn () => $db->transaction(function () use ($db): void {
                    order($db);
                    throw new RuntimeException('declined');
                }));
                return 'sold';
            }];
        case 'afterCommit':
            return [$db, fn () => $db->afterCommit(fn () => orderTwice($db))];
        case 'nested afterCommit with PDO':
            $callback = function () use ($db): void {
                $db->getPdo()->prepare('INSERT INTO sales VALUES (?, 1)')->execute([SEAT]);
                $db->transaction(fn () => order($db));
            };
            return [$db, fn () => $db->transaction(fn () => $db->afterCommit($callback))];
        case 'failing afterCommit':
            return [$db, fn () => $db->afterCommit(function () use ($db): void {
                order($db);
                throw new RuntimeException('no mail');
            })];
        case 'failing nested afterCommit':
            return [$db, fn () => $db->transaction(function () use ($db): void {
                order($db);
                $db->afterCommit(fn () => throw new RuntimeException('no mail'));
            })];
        case 'failing listener':
            $events = $laravel->getEventDispatcher();
            $events->listen(TransactionCommitted::class, function () use ($events): void {
                $events->forget(TransactionCommitted::class);
                throw new RuntimeException('no mail');
            });
            return [$db, fn () => order($db)];
        case 'write after a rollback statement':
            return [$db, function () use ($db): void {
                if (database()['driver'] === 'pgsql') {
                    $db->unprepared('SET LOCAL standard_conforming_strings = off');
                    $db->unprepared("SELECT 'it\\'s'; ROLLBACK");
                } else {
                    $db->unprepared('ROLLBACK');
                }
                order($db);
            }];
        case 'fence in a listener':
            $events = $laravel->getEventDispatcher();
            $events->listen(TransactionCommitted::class, function () use ($db, $events): void {
                $events->forget(TransactionCommitted::class);
                transact($db, fixedHolder([SEAT], 1, 600), fn () => order($db));
            });
            return [$db, fn () => order($db)];
        case 'commit listener':
        case 'rollback listener':
            $commits = SCENARIO === 'commit listener';
            $event = $commits ? TransactionCommitted::class : TransactionRolledBack::class;
            $events = $laravel->getEventDispatcher();
            $events->listen($event, function () use ($db, $events, $event): void {
                $events->forget($event);
                orderTwice($db);
            });
            return [$db, function () use ($db, $commits): void {
                order($db);
                if (!$commits) {
                    throw new RuntimeException('declined');
                }
            }];
    }
    throw new RuntimeException('no such scenario');
}

function main(): void
{
    $laravel = boot();
    preg_match('/named|split|persistent/', SCENARIO, $name);
    $db = $laravel->getConnection($name[0] ?? 'default');
    [$connection, $work] = scenario($laravel, $db);
    report($connection, 1, LEASE_SECONDS, $work);
    if (SCENARIO === 'open transaction') {
        $db->rollBack();
    }
    report($db, 3, 600, function () use ($db): void {
        $db->table('sales')->insert(['seat' => SEAT, 'buyer' => 3]);
    });
    if (settings($db->getPdo()) != settings(new PDO(getenv('DATABASE_DSN')))) {
        echo "the settings have changed\n";
    }
}

main();
