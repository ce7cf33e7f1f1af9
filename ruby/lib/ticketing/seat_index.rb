# frozen_string_literal: true

module Ticketing
  # Finds seats in a SeatMap by their names. What it remembers is replaced and never changed, so it needs no lock.
  class SeatIndex # :nodoc:
    # The letter that #mark_sold writes.
    SOLD = "s".ord

    # The map's own keys of a row, their positions in the map, and those as a Range if they are consecutive.
    Row = Struct.new(:seats, :positions, :span)

    def initialize(keys)
      @keys = keys
      @latest = [[], []]
    end

    # Returns a Row for each. Most picks name the same ones, and comparing those is cheaper than looking each seat up.
    def locate(rows)
      names, located = @latest
      return located if names == rows

      located = Candidates.check_lists(:rows, rows).map { |row| locate_row(row) }
      # An unchanged copy of an array compares at once, but it would not show a change within a String.
      names = rows.zip(located).map { |row, found| row.all?(&:frozen?) ? row.dup : found.seats }
      @latest = [names, located]
      located
    end

    # Overwrites the letters of the sold seats, and returns the states. Seats of other maps are ignored.
    def mark_sold(states, sold)
      raise InvalidInput, "sold returned #{sold.class}, and must return the keys of the sold seats" unless sold.is_a?(Enumerable)

      index = positions
      sold.each do |seat|
        position = index[seat] || respelled(seat)
        states.setbyte(position, SOLD) if position
      end
      states
    end

    private

    def positions = @positions ||= @keys.each_with_index.to_h

    def locate_row(row)
      index = positions
      found = row.map { |seat| index[seat] || respelled(seat) || raise(InvalidInput, "the seat #{seat.inspect} is not in the map") }
      first = found.first || 0
      span = first...(first + found.size)
      Row.new(found.map { |position| @keys[position] }, found, (span if found == span.to_a))
    end

    # Finds a Symbol, or a text in another encoding. A record or its ID must not pass for a seat of another map.
    def respelled(seat)
      raise InvalidInput, "a seat is a #{seat.class}, and must be a String or Symbol" unless seat.is_a?(String) || seat.is_a?(Symbol)

      positions[Text.utf8(seat.to_s)]
    end
  end
end
