# frozen_string_literal: true

require_relative "candidates"

module Ticketing
  # One call of SeatMap#pick.
  class BestSeats # :nodoc:
    def initialize(client, id, count, rows, lease)
      @client = client
      @id = id
      @count = count
      @rows = rows
      @lease = lease
    end

    # Returns the cart. The block returns the map's states with the sold seats marked. No attempt starts after +seconds+.
    def take(limit, seconds)
      @deadline = Clock.now + seconds.to_f
      cart = nil
      cart = attempt(yield, limit) until cart
      cart
    end

    private

    # Returns nil if another attempt may succeed.
    def attempt(states, limit)
      candidates = Candidates.new(@rows, @count, states)
      return create(candidates, states, limit) unless candidates.lists.empty?

      earlier_cart(states, limit) || raise(rejection("unavailable", "no row has #{@count} adjacent free seats"))
    end

    def create(candidates, states, limit)
      @client.create(id: @id, pick: @count, from: candidates.lists, lease: @lease, timeout: limit.left)
    rescue ReservationError::Unavailable
      raise unless candidates.cut_off? && Clock.now < @deadline
    rescue ReservationError::Conflict
      cart = earlier_cart(states, limit)
      raise unless cart || Clock.now < @deadline

      cart
    end

    # Returns the cart of an earlier call, or nil. Its seats show as held, so they are never among the candidates.
    def earlier_cart(states, limit)
      cart = @client.find(@id, timeout: limit.left)
      return cart if cart.state == :held && unsold_run?(cart.keys, states)

      cure = "look for the buyer's order first, because it may already have them"
      raise rejection("conflict", "this ID has other seats, or sold ones; #{cure}")
    rescue ReservationError::NotFound
      nil
    end

    def unsold_run?(keys, states)
      return false unless keys.size == @count

      @rows.any? do |row|
        next false unless row.seats.include?(keys.first)

        start = row.seats.index { |seat| keys.include?(seat) }
        adjacent = row.seats[start, @count].sort == keys.sort
        adjacent && row.positions[start, @count].none? { |position| states.getbyte(position) == SeatIndex::SOLD }
      end
    end

    def rejection(code, detail) = ReservationError.from(409, {"code" => code, "detail" => detail}, nil, nil)
  end
end
