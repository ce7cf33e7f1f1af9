# frozen_string_literal: true

require_relative "best_seats"
require_relative "map_part"
require_relative "seat_index"

module Ticketing
  # The seats of a hall, from ReservationClient#seat_map. It is safe for threads and forks. Keep it for the whole sale, because only
  # its first read sends the keys.
  class SeatMap
    def initialize(client, transport, keys) # :nodoc:
      seats = Array(keys).map { |key| Terms.key(key) }
      @client = client
      @transport = transport
      @size = seats.size
      @parts = MapPart.split(transport, seats)
      @index = SeatIndex.new(seats)
    end

    # Returns a String with one letter for each key, in their order: +f+ if it is free, +h+ if it is held, and +q+ if it is kept for a
    # waiter. Each letter was true at some moment of the call. A free key can be a sold seat. A +timeout+ covers all keys together.
    def states(timeout: nil)
      limit = TimeLimit.new(timeout)
      return @parts.first.read(limit) if @parts.one?

      @parts.map { |part| part.read(limit) }.join
    end

    # Creates a cart of the first +count+ adjacent seats that are neither taken nor sold. A repeated call returns the same cart, also
    # after Indeterminate. Check in the fenced transaction that its seats are unsold, and end it with Reservation#retire after the sale.
    #
    # Raises ReservationError::Unavailable if no row has such seats, or others keep taking them until the timeout. Raises
    # ReservationError::Conflict if the ID has other seats, or sold ones.
    #
    # [id]    see ReservationClient::ID
    # [count] 1 to 16
    # [rows]  arrays of adjacent seats of this map, the best first. In a large hall, frozen strings make a pick much faster.
    # [sold]  is called after each read of the map, and returns the keys of the sold and blocked seats, as they were at most 10 s ago
    # [lease] seconds that the cart lasts (30)
    def pick(id, count, rows:, sold:, lease: nil, timeout: nil)
      raise InvalidInput, "sold must be a proc or method, because it has to be called after the map is read" unless sold.respond_to?(:call)
      raise InvalidInput, "a pick needs an ID, by which a repeated call finds its cart" if id.nil?

      limit = TimeLimit.new(timeout)
      search = BestSeats.new(@client, id, Candidates.check_count(count), @index.locate(rows), lease)
      search.take(limit, timeout || @transport.timeout) do
        letters = states(timeout: limit.left) # first, or a seat that is sold and released between the two reads would look available
        @index.mark_sold(letters, sold.call)
      end
    end

    def inspect = "#<#{self.class} #{@size} seats>" # :nodoc:
  end
end
