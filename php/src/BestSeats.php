<?php

declare(strict_types=1);

namespace Ticketing;

use Generator;

/**
 * One call of SeatMap::pick.
 *
 * @internal
 */
final class BestSeats
{
    private const MAX_CART_KEYS = 16;
    private const MAX_CANDIDATE_KEYS = 1000; // in all lists of one creation

    /**
     * @param list<Row> $rows
     * @param array{deadline: float, timeoutSeconds: ?float} $limits named arguments of Cluster::call
     */
    public function __construct(
        private readonly Reservation $reservation,
        private readonly int $count,
        private readonly array $rows,
        private readonly array $limits,
    ) {
        if ($count < 1 || $count > self::MAX_CART_KEYS) {
            throw new TicketingError('invalid', 'a pick takes 1 to ' . self::MAX_CART_KEYS . ' seats');
        }
    }

    /**
     * Nothing is deleted after a failure, because another call with this ID may have returned the cart (H16).
     *
     * @param callable(): string $readMap
     * @param callable(): mixed $readSold
     */
    public function reserve(callable $readMap, callable $readSold, int|float $leaseSeconds): Holder
    {
        $lastStart = Moment::now() + ($this->limits['timeoutSeconds'] ?? Cluster::RETRY_SECONDS);
        while (true) {
            // A seat is sold before its cart ends. In this order, it therefore shows as taken or as sold.
            $letters = $readMap();
            $sold = self::setOf($readSold());
            [$lists, $isCut] = $this->candidates($letters, $sold);
            if ($lists === []) {
                $message = "no row has $this->count adjacent free seats";
                return $this->findEarlier($sold) ?? throw new TicketingError('unavailable', $message);
            }

            $body = ['pick' => $this->count, 'from' => $lists, 'lease_seconds' => (int) ceil($leaseSeconds)];
            $reply = $this->reservation->call('PUT', '', $body, ...$this->limits);
            if ($reply->isReservation()) {
                return cartOf($this->reservation, $reply);
            }
            $isConflict = $reply->code() === 'conflict';
            $earlier = $isConflict ? $this->findEarlier($sold) : null;
            if ($earlier !== null) {
                return $earlier;
            }

            $mayFindMore = $isCut && $reply->code() === 'unavailable';
            $isWorthRepeating = $isConflict || $mayFindMore;
            if (!$isWorthRepeating || Moment::now() >= $lastStart) {
                throw $reply->error();
            }
        }
    }

    /**
     * Returns the best runs of available seats, and whether the limit has left some out.
     *
     * @param array<string|int, int> $sold
     * @return array{list<list<string>>, bool}
     */
    private function candidates(string $letters, array $sold): array
    {
        $lists = [];
        $room = self::MAX_CANDIDATE_KEYS;
        foreach ($this->runs($letters, $sold) as $run) {
            if (count($run) > $room) {
                $rest = $room >= $this->count ? [array_slice($run, 0, $room)] : [];
                return [[...$lists, ...$rest], true];
            }
            $lists[] = $run;
            $room -= count($run);
        }
        return [$lists, false];
    }

    /**
     * Yields each stretch of available seats that is long enough.
     *
     * @param array<string|int, int> $sold
     * @return Generator<list<string>>
     */
    private function runs(string $letters, array $sold): Generator
    {
        foreach ($this->rows as $row) {
            $own = $row->lettersIn($letters);
            $start = 0;
            foreach ($row->seats as $end => $seat) {
                if ($own[$end] === 'f' && !isset($sold[$seat])) {
                    continue;
                }
                if ($end - $start >= $this->count) {
                    yield array_slice($row->seats, $start, $end - $start);
                }
                $start = $end + 1;
            }
            if (count($row->seats) - $start >= $this->count) {
                yield array_slice($row->seats, $start);
            }
        }
    }

    /**
     * Returns the cart that an earlier call with this ID has picked, whose seats now show as held, or null if the ID is
     * unused.
     *
     * @param array<string|int, int> $sold
     */
    private function findEarlier(array $sold): ?Holder
    {
        $reply = $this->reservation->call('GET', '', [], ...$this->limits);
        if ($reply->code() === 'not_found') {
            return null;
        }
        if (!$reply->isReservation()) {
            throw $reply->error();
        }
        $keys = array_flip($reply->body['keys'] ?? []);
        $isUsable = $reply->body['state'] === 'held' && array_intersect_key($keys, $sold) === [];
        if ($isUsable && count($keys) === $this->count && $this->areAdjacent($keys)) {
            return cartOf($this->reservation, $reply);
        }
        $cure = "look for the buyer's order first, because it may already have them";
        throw new TicketingError('conflict', "this ID has other seats, or sold ones; $cure");
    }

    /** @param array<string|int, int> $keys */
    private function areAdjacent(array $keys): bool
    {
        foreach ($this->rows as $row) {
            $found = 0;
            foreach ($row->seats as $seat) {
                $found = isset($keys[$seat]) ? $found + 1 : 0;
                if ($found === count($keys)) {
                    return true;
                }
            }
        }
        return false;
    }

    /**
     * A mistaken result, such as the rows of a query or a flipped array, must not pass for a hall without sales.
     *
     * @return array<string|int, int> with the seats as its keys
     */
    private static function setOf(mixed $sold): array
    {
        if (!is_iterable($sold)) {
            throw new TicketingError('invalid', 'sold must return a list of keys, not ' . get_debug_type($sold));
        }
        if (is_array($sold) && is_string(array_key_first($sold))) {
            throw new TicketingError('invalid', 'sold must return a list whose values are the seats, without names');
        }
        return array_flip(Keys::strings(iterator_to_array($sold, preserve_keys: false)));
    }
}
