<?php

// Drives the PHP package. The suite's README describes the protocol.

declare(strict_types=1);

namespace Ticketing\Suite;

use RuntimeException;
use Ticketing\Holder;
use Ticketing\SeatMap;
use Ticketing\TicketingError;

use function Ticketing\createCart;
use function Ticketing\findCart;
use function Ticketing\hold;
use function Ticketing\seatMap;

require __DIR__ . '/../../../php/hold.php';

const OUTCOMES = [
    'raised' => 'raised',
    'lease_lost' => 'lost',
    'wait_timeout' => 'timeout',
    'unavailable' => 'unavailable',
    'conflict' => 'conflict',
    'busy' => 'busy',
    'not_found' => 'not_found',
    'unknown_semaphore' => 'unknown_semaphore',
    'invalid' => 'invalid',
    'no_leader' => 'indeterminate',
    'no_response' => 'indeterminate',
];

/** The state between commands. */
final class Session
{
    private ?Holder $cart = null;
    private string $ended = '';
    private string $admin = '';
    /** @var list<string> */
    private array $seats = [];
    private ?SeatMap $map = null;
    private ?string $states = null;

    /** Executes a command, and returns the line that reports it. */
    public function report(string $line): string
    {
        $outcome = 'ok';
        $detail = '';
        $this->ended = '';
        $this->states = null;
        try {
            $this->execute(...explode(' ', trim($line)));
        } catch (TicketingError $error) {
            $outcome = OUTCOMES[$error->reason] ?? 'error';
            $this->ended = $error->problem['ended'] ?? '';
            $detail = 'outage=' . json_encode($error->getPrevious() !== null) . ' ' . json_encode($error->getMessage());
        } catch (RuntimeException $error) {
            $outcome = 'error';
            $detail = json_encode($error->getMessage());
        }
        if ($this->states !== null) {
            return "done ok states=$this->states\n";
        }
        $fields = '';
        if ($this->cart !== null) {
            $keys = implode(',', $this->cart->keys);
            $fields = "token={$this->cart->token} keys=$keys expires_in_seconds={$this->cart->remaining()}";
        }
        return "done $outcome $fields ended=$this->ended $detail\n";
    }

    private function execute(string $command, string ...$words): void
    {
        $options = [];
        foreach ($words as $word) {
            [$name, $value] = explode('=', "$word=");
            $options[$name] = $value;
        }
        $lease = (int) ($options['lease'] ?? 30);
        $keys = explode(',', $options['keys'] ?? '');
        $deadline = isset($options['deadline']) ? (float) $options['deadline'] : null;
        $wanted = $keys;
        if (isset($options['pick'])) {
            $wanted = ['pick' => (int) $options['pick'], 'from' => self::listsOf($options['from'] ?? '')];
        }
        match ($command) {
            'open' => putenv("TICKETING_URL=$words[0]"),
            'admin' => $this->admin = $words[0],
            'set' => $this->setSemaphore($words[0], (int) $options['capacity']),
            'hold' => $this->hold($keys, $lease, $options),
            'create' => $this->cart = createCart($words[0], $wanted, $lease, timeoutSeconds: $deadline),
            'get' => $this->cart = findCart($words[0]),
            'renew' => $this->cart->renew($lease),
            'change' => $this->cart->change($keys),
            'map' => $this->makeMap($options),
            'states' => $this->states = $this->map->states($deadline),
            'pick' => $this->cart = $this->pick($words[0], $lease, $deadline, $options),
            'retire' => $this->cart->retire(),
            'end' => $this->endCart(),
            default => throw new RuntimeException("the package has no $command"),
        };
    }

    /** @return list<string> */
    private static function listOf(string $word): array
    {
        return $word === '' ? [] : explode(',', $word);
    }

    /** @return list<list<string>> */
    private static function listsOf(string $word): array
    {
        return array_map(self::listOf(...), explode('/', $word));
    }

    /** @param array<string, string> $options */
    private function makeMap(array $options): void
    {
        $this->seats = self::listOf($options['keys'] ?? '');
        for ($seat = 0; $seat < (int) ($options['seats'] ?? 0); $seat++) {
            $this->seats[] = "seat-$seat";
        }
        $this->map = seatMap($this->seats);
    }

    /** @param array<string, string> $options */
    private function pick(string $id, int $lease, ?float $deadline, array $options): Holder
    {
        $length = (int) ($options['row_length'] ?? 0);
        $rows = $length > 0 ? array_chunk($this->seats, $length) : self::listsOf($options['rows'] ?? '');
        $sold = fn (): array => self::listOf($options['sold'] ?? '');
        return $this->map->pick($id, (int) $options['count'], $lease, $rows, $sold, $deadline);
    }

    /**
     * @param list<string> $keys
     * @param array<string, string> $options
     */
    private function hold(array $keys, int $lease, array $options): void
    {
        $isPermit = isset($options['semaphore']);
        $cancelAt = microtime(true) + (float) ($options['cancel'] ?? INF);
        $cancel = fn () => microtime(true) < $cancelAt || throw new TicketingError('wait_timeout', 'canceled');
        hold(
            $isPermit ? ['semaphore' => $options['semaphore']] : $keys,
            $lease,
            fn (Holder $holder) => $this->work($holder, $lease, $options['fences'] ?? ''),
            onWait: isset($options['cancel']) ? $cancel : null,
            waitSeconds: (float) ($options['wait'] ?? $options['deadline'] ?? INF),
            queue: isset($options['queue']) ? $options['queue'] === 'true' : $isPermit,
            throwIfLost: isset($options['throw_if_lost']) ? $options['throw_if_lost'] === 'true' : null,
            claimSeconds: (int) ($options['claim'] ?? 3),
            idleSeconds: (int) ($options['idle'] ?? 6),
        );
    }

    /** PHP has no background, so the block itself renews until its command arrives. */
    private function work(Holder $holder, int $lease, string $fences): void
    {
        foreach (explode(',', $fences) as $ending) {
            $holder->fenced = $ending === 'commit';
        }
        echo "held $holder->token\n";
        while ($holder->remaining() > 0) {
            $streams = [STDIN];
            $none = null;
            if (stream_select($streams, $none, $none, 0, (int) (1e6 * $holder->remaining() / 3))) {
                break;
            }
            try {
                $holder->renew($lease);
            } catch (TicketingError $error) {
                error_log("not renewed: {$error->getMessage()}");
            }
        }
        if (fgets(STDIN) === "raise\n") {
            throw new TicketingError('raised', "the block's own error");
        }
    }

    /** The package reports a failed release only by a warning. */
    private function endCart(): void
    {
        $log = tmpfile();
        ini_set('error_log', stream_get_meta_data($log)['uri']);
        $this->ended = $this->cart->release() ?? '';
        ini_restore('error_log');
        if (preg_match('/not released: (\w+).*/', stream_get_contents($log), $match)) {
            throw new TicketingError($match[1], $match[0]);
        }
    }

    /** The package has no admin client. */
    private function setSemaphore(string $name, int $capacity): void
    {
        $context = stream_context_create(['http' => [
            'method' => 'PATCH',
            'header' => ['Authorization: Bearer ' . getenv('TICKETING_ADMIN_TOKEN'), 'Content-Type: application/json'],
            'content' => json_encode(['capacity' => $capacity]),
        ]]);
        if (file_get_contents("$this->admin/semaphores/$name", false, $context) === false) {
            throw new RuntimeException('the semaphore was not set');
        }
    }
}

$session = new Session();
while (($line = fgets(STDIN)) !== false) {
    echo $session->report($line);
}
