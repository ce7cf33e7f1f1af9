# frozen_string_literal: true

module Ticketing
  # Logs that a client leaves an address, once until that address has answered again. It takes no lock, which a +trap+ handler could not.
  class FailoverLog # :nodoc:
    # The least time between two lines about one address, which may flap.
    QUIET_SECONDS = 10
    # Of a reason, which may come from a proxy.
    MAX_CHARACTERS = 200

    # +lone+ says that the client has no other address.
    def initialize(logger, lone:)
      @logger = logger
      @lone = lone
      @left = {}
      @logged_at = Hash.new(-Float::INFINITY)
    end

    def answered(url)
      @left.delete(url)
    end

    def leave(url, reason)
      return if @left[url] || Clock.now - @logged_at[url] < QUIET_SECONDS

      @left[url] = true
      @logged_at[url] = Clock.now
      event = @lone ? "#{url} has stopped answering" : "leaving #{url} for the next address"
      cause = reason.delete_prefix("#{url}: ").scrub[0, MAX_CHARACTERS]
      @logger.warn("ticketing: #{event}: #{cause.gsub(/[[:cntrl:]]/, " ")}")
    rescue IOError, SystemCallError
      nil # a closed log must not stop the failover
    end
  end
end
