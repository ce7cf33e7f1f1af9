# frozen_string_literal: true

module Ticketing
  # An HTTP request that is safe to repeat, and how to retry it. Times are in seconds.
  class Call # :nodoc:
    # The timeout of an attempt beyond its long poll. A member waits 5 s for a leader before it responds.
    RESPONSE_SECONDS = 7
    # The fields that mark a response as a reservation.
    RESERVATION = %w[serial state].freeze

    attr_reader :verb, :path, :body, :expects, :query, :deadline, :max_pause, :retries, :attempts
    # When the last attempt began.
    attr_reader :sent_at
    # The header Ticketing-Ended of the response, or nil.
    attr_accessor :ended
    # Whether a server has carried it out, even if an interrupt kept the response from the caller.
    attr_accessor :succeeded
    # The PollBackoff of a waiter's poll, or nil. Its pause may outlast the client's timeout.
    attr_accessor :backoff

    # [expects]  the fields that mark a success as Ticketing's; without any, only 204 does
    # [wait]     the long poll of the first attempt; retries have none
    # [deadline] bounds the whole call, including an attempt in flight
    # [slack]    returns the timeout of the next attempt beyond its long poll, given the number of timeouts so far
    # [retries]  +:unanswered+ attempts, those and +:busy+ ones, or +:none+
    def initialize(verb, path, body: nil, expects: [], query: {}, serial: nil, wait: 0, deadline: Float::INFINITY, slack: nil,
                   max_pause: Float::INFINITY, retries: :unanswered)
      @verb = verb
      @path = path
      @body = body
      @expects = expects
      @query = query.merge(serial: serial).compact
      @wait = wait
      @deadline = deadline
      @slack = slack
      @max_pause = max_pause
      @retries = retries
      @attempts = @timeouts = @unanswered = 0
    end

    # The long poll of the next attempt.
    def wait = @attempts.zero? ? @wait : 0

    # The timeout of the next attempt.
    def seconds = wait + [@slack&.call(@timeouts), RESPONSE_SECONDS].compact.min

    # Whether an attempt may yet take effect.
    def in_doubt? = @unanswered.positive?

    def start_attempt
      @sent_at = Clock.now
      @attempts += 1
      @unanswered += 1
    end

    # Records that the last attempt was decided, or never sent.
    def settle_attempt
      @unanswered -= 1
    end

    def count_timeout
      @timeouts += 1
    end
  end
end
