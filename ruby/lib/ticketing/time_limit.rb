# frozen_string_literal: true

module Ticketing
  # Spreads a caller's timeout over several requests.
  class TimeLimit # :nodoc:
    def initialize(timeout)
      @deadline = timeout && Clock.now + Terms.duration(:timeout, timeout, Call::TIMEOUT_SECONDS)
    end

    # Returns the timeout of the next request, or nil for the client's own.
    def left = @deadline && (@deadline - Clock.now).clamp(Call::TIMEOUT_SECONDS)
  end
end
