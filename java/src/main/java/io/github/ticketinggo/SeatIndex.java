package io.github.ticketinggo;

import java.util.ArrayList;
import java.util.Arrays;
import java.util.HashMap;
import java.util.Iterator;
import java.util.List;
import java.util.Map;
import org.jspecify.annotations.Nullable;

/** Finds the seats of rows in a {@link SeatMap}. It is safe for concurrent use. */
final class SeatIndex {
    /** Immutable rows, and for each of them the positions of its seats in the map. */
    record Rows(List<List<String>> seats, List<int[]> positions) {}

    private final List<String> keys;
    /** Guarded by this. A map that serves no pick never builds it. */
    private @Nullable Map<String, Integer> positions;
    /** Most picks name the same rows, and comparing those is far cheaper than looking each seat up. */
    private volatile Rows latest = new Rows(List.of(), List.of());

    SeatIndex(List<String> keys) {
        this.keys = keys;
    }

    Rows locate(List<? extends List<String>> rows) {
        Rows known = latest;
        if (haveSameSeats(known.seats(), rows)) {
            return known;
        }
        List<List<String>> seats = new ArrayList<>();
        List<int[]> found = new ArrayList<>();
        for (List<String> row : rows) {
            found.add(positionsOf(row));
            seats.add(List.copyOf(row));
        }
        Rows located = new Rows(seats, found);
        latest = located;
        return located;
    }

    /** Arrays compare several times faster than lists, which use their iterators. */
    private static boolean haveSameSeats(List<List<String>> known, List<? extends List<String>> rows) {
        if (known.size() != rows.size()) {
            return false;
        }
        Iterator<List<String>> expected = known.iterator();
        for (List<String> row : rows) {
            if (!Arrays.equals(expected.next().toArray(), row.toArray())) {
                return false;
            }
        }
        return true;
    }

    private int[] positionsOf(List<String> row) {
        Map<String, Integer> index = positions();
        int[] found = new int[row.size()];
        int next = 0;
        for (String seat : row) {
            Integer position = index.get(seat);
            if (position == null) {
                throw new InvalidRequestException("the seat " + Json.write(seat) + " of a row is not in the map");
            }
            found[next] = position;
            next++;
        }
        return found;
    }

    private synchronized Map<String, Integer> positions() {
        if (positions == null) {
            positions = HashMap.newHashMap(keys.size());
            for (int i = 0; i < keys.size(); i++) {
                positions.put(keys.get(i), i);
            }
        }
        return positions;
    }
}
