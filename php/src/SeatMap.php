<?php

declare(strict_types=1);

namespace Ticketing;

use Stringable;

/**
 * A fixed list of seats, which the server remembers under an ID.
 *
 * The $timeoutSeconds of a call limits it with all its retries. The default is that of seatMap.
 */
final class SeatMap
{
    /** @var ?list<MapPart> */
    private ?array $parts = null;
    /** @var ?array<string|int, int> */
    private ?array $positions = null;

    /**
     * @internal
     * @param list<string> $names
     */
    public function __construct(
        private readonly Cluster $cluster,
        private readonly array $names,
        private readonly ?KeptParts $kept,
    ) {
    }

    /**
     * Returns one letter for each key, in their order: f if it is free, h if it is held, and q if it is kept for a
     * waiter. Each letter was true at some moment of the call.
     *
     * @throws TicketingError
     */
    public function states(?float $timeoutSeconds = null): string
    {
        return $this->read($this->limits($timeoutSeconds));
    }

    /**
     * Returns a cart of the first $count adjacent seats that are neither taken nor sold, or fails with the reason
     * "unavailable". A repeated call returns the same cart. It fails with the reason "conflict" if the ID has other
     * seats, or sold ones. After the sale, end the cart with retire.
     *
     * @param array<array<string|int|Stringable>> $rows lists of adjacent seats of this map, the best first
     * @param callable(): iterable<string|int|Stringable> $sold returns the seats that are sold or blocked, as they were
     *     at most 10 s ago; it may be called several times
     * @throws TicketingError
     */
    public function pick(
        string $id,
        int $count,
        int|float $leaseSeconds,
        array $rows,
        callable $sold,
        ?float $timeoutSeconds = null,
    ): Holder {
        $limits = $this->limits($timeoutSeconds);
        $located = Row::locateAll($rows, $this->names, $this->positions(...));
        $best = new BestSeats(new Reservation($this->cluster, $id), $count, $located, $limits);
        return $best->reserve(fn (): string => $this->read($limits), $sold, $leaseSeconds);
    }

    /** @return array<string|int, int> */
    private function positions(): array
    {
        return $this->positions ??= array_flip($this->names);
    }

    /** @return array{deadline: float, timeoutSeconds: ?float} named arguments of Cluster::call */
    private function limits(?float $timeoutSeconds): array
    {
        $seconds = $this->cluster->settings->timeLimit($timeoutSeconds);
        return ['deadline' => Moment::now() + ($seconds ?? INF), 'timeoutSeconds' => $seconds];
    }

    /** @param array{deadline: float, timeoutSeconds: ?float} $limits */
    private function read(array $limits): string
    {
        if ($this->names === []) {
            return '';
        }
        $this->parts ??= $this->kept?->load() ?? MapPart::split($this->names);
        $letters = '';
        foreach ($this->parts as $index => $part) {
            $followed = $index < count($this->parts) - 1;
            $letters .= $part->read($this->cluster, $this->names, [...$limits, 'followed' => $followed]);
        }
        $this->kept?->save($this->parts);
        return $letters;
    }
}
