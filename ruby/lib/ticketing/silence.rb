# frozen_string_literal: true

module Ticketing
  # Judges an address by the attempts that callers abandon. Callers with short time limits would otherwise never leave a frozen
  # server, because no attempt of theirs times out. It needs no lock, which a +trap+ handler could not take.
  class Silence # :nodoc:
    # How long an address may owe a response to callers who have left.
    MAX_SECONDS = 0.1

    def initialize
      @heard_at = -Float::INFINITY
      @owed_since = -Float::INFINITY
    end

    # Records a response.
    def hear
      @heard_at = Clock.now
    end

    # Records an abandoned attempt whose response was +due+ at that time, and yields if the address counts as silent.
    def abandon(due)
      return if Clock.now < due || @heard_at > due

      @owed_since = @owed_since > @heard_at ? [@owed_since, due].min : due
      yield if Clock.now - @owed_since > MAX_SECONDS
    end
  end
end
