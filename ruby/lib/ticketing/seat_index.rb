# frozen_string_literal: true

module Ticketing
  # Finds seats in a SeatMap by their names. What it remembers is replaced and never changed, so it needs no lock.
  class SeatIndex # :nodoc:
    # The letter that #mark_sold writes.
    SOLD = "s".ord

    # Rows of the map's own keys, and for each row the positions of its seats in the map.
    Rows = Struct.new(:seats, :positions)

    def initialize(keys)
      @keys = keys
      @latest = Rows.new([], [])
    end

    # Returns the Rows. Most picks name the same ones, and comparing those is cheaper than looking each seat up.
    def locate(rows)
      known = @latest
      return known if known.seats == rows

      found = Candidates.check_lists(:rows, rows).map { |row| positions_of(row) }
      seats = found.map { |row| row.map { |position| @keys[position] } }
      @latest = Rows.new(seats, found)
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

    def positions_of(row)
      index = positions
      row.map { |seat| index[seat] || respelled(seat) || raise(InvalidInput, "the seat #{seat.inspect} of a row is not in the map") }
    end

    # Finds a Symbol, or a text in another encoding. A record or its ID must not pass for a seat of another map.
    def respelled(seat)
      raise InvalidInput, "a seat is a #{seat.class}, and must be a String or Symbol" unless seat.is_a?(String) || seat.is_a?(Symbol)

      positions[Text.utf8(seat.to_s)]
    end
  end
end
