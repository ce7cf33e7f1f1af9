# frozen_string_literal: true

module Ticketing
  # The lists of one pick: the first pieces of the rows that have at least +count+ adjacent seats which are neither taken nor sold.
  class Candidates # :nodoc:
    # In all lists of a pick.
    MAX_KEYS = 1000
    FREE = "f".ord

    attr_reader :lists

    def self.check_count(count)
      return count if count.is_a?(Integer) && Terms::SET_KEYS.cover?(count)

      raise InvalidInput, "a pick takes #{Terms::SET_KEYS} keys, not #{count.inspect}; use several carts for more"
    end

    def self.check_lists(name, lists)
      return lists if lists.is_a?(Array) && lists.all?(Array)

      raise InvalidInput, "#{name} must be an array of arrays of keys"
    end

    # Returns the fields of a creation. Checking each key would take longer than the request, so the server checks those in ASCII.
    def self.encode(count, lists)
      total = check_lists(:from, lists).sum(&:size)
      raise InvalidInput, "the lists of a pick have #{total} keys, and must have 1 to #{MAX_KEYS}" unless total.between?(1, MAX_KEYS)

      from = lists.map { |list| list.all?(String) && list.all?(&:ascii_only?) ? list : list.map { |key| Terms.key(key) } }
      {pick: check_count(count), from: from}
    end

    def initialize(rows, count, states)
      @count = count
      @lists = []
      @room = MAX_KEYS
      @cut_off = false
      run = FREE.chr * count
      rows.each do |row|
        next if row.span && !states.byteslice(row.span).include?(run) # late in a sale, this skips most rows

        add_row(row.seats, row.positions, states)
        break if @cut_off
      end
    end

    # Whether further seats were left out at the limit.
    def cut_off? = @cut_off

    private

    def add_row(seats, positions, states)
      size = positions.size
      start = 0
      while start + @count <= size && !@cut_off
        stop = start
        stop += 1 while stop < size && states.getbyte(positions[stop]) == FREE
        add_piece(seats, start, stop - start) if stop - start >= @count
        start = stop + 1
      end
    end

    def add_piece(seats, start, length)
      kept = [length, @room].min
      @lists << seats[start, kept] if kept >= @count
      @room -= kept
      @cut_off = kept < length
    end
  end
end
