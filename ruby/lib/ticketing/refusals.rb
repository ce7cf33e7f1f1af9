# frozen_string_literal: true

module Ticketing
  # Remembers each semaphore's last WaitTooLong for a moment, so that most of a crowd costs no request. Its table is replaced and
  # never changed, so it needs no lock: an entry that is lost in a race costs one request.
  class Refusals # :nodoc:
    # The share of +max_wait+ for which a refusal is repeated. The queue barely shrinks meanwhile.
    SHARE = 0.1
    # Bounds that time, because an operator may open the semaphore at any moment.
    MAX_SECONDS = 1
    # Keeps a caller that retries at once from starving other threads and fibers.
    PAUSE_SECONDS = 0.001

    Entry = Struct.new(:error, :max_wait, :expires_at)

    def initialize
      @latest = {}
    end

    # Raises the refusal of a recent request that would have waited at least as long.
    def repeat(semaphore, max_wait)
      entry = @latest[semaphore]
      return unless entry && max_wait <= entry.max_wait && Clock.now < entry.expires_at

      sleep PAUSE_SECONDS
      error = entry.error
      raise WaitTooLong.new(error.message, retry_after: error.retry_after, address: error.address)
    end

    def record(semaphore, max_wait, error)
      now = Clock.now
      seconds = [max_wait * SHARE, MAX_SECONDS].min
      current = @latest.select { |_, entry| now < entry.expires_at }
      @latest = current.merge(semaphore => Entry.new(error, max_wait, now + seconds))
    end
  end
end
