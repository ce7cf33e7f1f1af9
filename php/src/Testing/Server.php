<?php

declare(strict_types=1);

namespace Ticketing\Testing;

use RuntimeException;
use Ticketing\Cluster;
use Ticketing\Moment;
use Ticketing\Settings;

use function Ticketing\createCart;
use function Ticketing\findCart;
use function Ticketing\hold;

/** A real ticketingd for an application's tests. It runs in memory, on free ports, and accepts any client token. */
final class Server
{
    private const PATIENCE_SECONDS = 60; // for the start and for an expiry; it only catches a hang
    private const SIGKILL = 9; // PHP's own constant needs the extension pcntl

    /** The address for the argument url, or for TICKETING_URL. */
    public readonly string $url;

    private readonly Cluster $admin;
    private readonly int $owner;
    /** @var ?resource */
    private readonly mixed $watcher;

    /** @param ?resource $process */
    private function __construct(private mixed $process)
    {
        $this->owner = (int) getmypid();
        $this->watcher = $process === null ? null : self::endWithThisProcess(proc_get_status($process)['pid']);
        register_shutdown_function($this->stop(...));
    }

    /**
     * Starts a server, which runs until stop is called or PHP ends. It takes no setting from the environment.
     *
     * @param array<string, int> $semaphores the capacity of each semaphore to create
     * @param ?string $program the path of ticketingd; by default TICKETINGD, or else the one on the PATH
     * @throws RuntimeException
     */
    public static function start(array $semaphores = [], ?string $program = null): self
    {
        $program ??= Settings::variable('TICKETINGD') ?: 'ticketingd';
        $adminToken = bin2hex(random_bytes(16));
        $environment = [
            'PATH' => (string) getenv('PATH'),
            'BIND' => 'off',
            'HTTP_BIND' => '127.0.0.1:0',
            'ADMIN_BIND' => '127.0.0.1:0',
            'ADMIN_TOKEN' => $adminToken,
            'DATA_DIR' => 'off',
        ];

        // A pipe that nobody reads would fill up.
        $log = tempnam(sys_get_temp_dir(), 'ticketingd-');
        $streams = [['pipe', 'r'], ['file', $log, 'a'], ['file', $log, 'a']];
        $server = new self(@proc_open([$program], $streams, $pipes, env_vars: $environment) ?: null);
        try {
            [$http, $admin] = $server->awaitListeners($program, $log);
            $server->url = "http://$http";
            $server->admin = new Cluster(new Settings($admin, $adminToken, 'off'));
            foreach ($semaphores as $name => $capacity) {
                $server->control('PATCH', '/semaphores/-?name=' . rawurlencode("$name"), ['capacity' => $capacity]);
            }
        } catch (RuntimeException $error) {
            $server->stop();
            throw $error;
        } finally {
            unlink($log);
        }
        return $server;
    }

    /**
     * Ends a cart as if its lease had run out, which takes a second. Its keys are then free, and findCart reports that
     * it has "expired". A Holder from before gets "removed" at its next call.
     *
     * @throws RuntimeException a TicketingError with the reason "not_found" if there is no such cart
     */
    public function expire(string $id): void
    {
        $settings = ['url' => $this->url, 'token' => '', 'tls' => 'off'];
        findCart($id, ...$settings);
        $this->control('POST', '/reservations/' . rawurlencode($id) . '/remove', ['why' => 'a test']);

        // Nothing shortens a lease. The server reports the latest ending of an ID, so a brief cart expires under it.
        $placeholder = [bin2hex(random_bytes(16))];
        createCart($id, $placeholder, 1, ...$settings);
        hold($placeholder, self::PATIENCE_SECONDS, fn () => null, ...$settings, waitSeconds: self::PATIENCE_SECONDS);
    }

    /** Ends the server, and waits until it is gone. It does nothing the second time, or in a forked child. */
    public function stop(): void
    {
        if ($this->process === null || $this->owner !== getmypid()) {
            return;
        }
        if ($this->watcher !== null) {
            proc_terminate($this->watcher, self::SIGKILL);
            proc_close($this->watcher);
        }
        if (proc_get_status($this->process)['running']) {
            proc_terminate($this->process);
        }
        proc_close($this->process);
        $this->process = null;
    }

    /**
     * A test runner that is ended by a signal runs no shutdown function. The shell notices that its input has closed.
     *
     * @return ?resource
     */
    private static function endWithThisProcess(int $pid): mixed
    {
        $streams = [['pipe', 'r'], ['null'], ['null']];
        return proc_open(['/bin/sh', '-c', 'read -r _; kill -KILL "$0"', "$pid"], $streams, $pipes) ?: null;
    }

    /** @return array{string, string} the addresses of the HTTP API and of the admin API */
    private function awaitListeners(string $program, string $log): array
    {
        $deadline = Moment::now() + self::PATIENCE_SECONDS;
        while ($this->process !== null && proc_get_status($this->process)['running'] && Moment::now() < $deadline) {
            $text = (string) file_get_contents($log);
            if (preg_match('/ http=(\S+)\s/', $text, $http) && preg_match('/ admin=(\S+)\s/', $text, $admin)) {
                return [$http[1], $admin[1]];
            }
            Moment::pause(0.005);
        }
        $cure = 'put ticketingd on the PATH, or set TICKETINGD to its path';
        throw new RuntimeException(trim("$program has not started; $cure\n" . file_get_contents($log)));
    }

    /** @param array<string, mixed> $body */
    private function control(string $method, string $path, array $body): void
    {
        $reply = $this->admin->call($method, $path, $body);
        if ($reply->status < 200 || $reply->status >= 300) {
            throw $reply->error();
        }
    }
}
