# frozen_string_literal: true

module Ticketing
  # Numbers the acquires of a process. Replies are found by them, so none comes twice, and 0 never.
  class Owners # :nodoc:
    LAST = 2**64 - 1

    def initialize(first = Random.urandom(8).unpack1("Q") / 2 + 1)
      @next = first
    end

    def next
      raise Closed, "the owner IDs are exhausted; create a new broker" if @next > LAST

      @next.tap { @next += 1 }
    end
  end
end
