# frozen_string_literal: true

require "time"

module Ticketing
  # A queue position or a lease that belongs to no connection. ReservationClient creates and finds reservations.
  #
  # The readers describe the latest response. Every request carries the #serial, so this object cannot affect a later
  # reservation with the same #id.
  class Reservation
    # The longest long poll that the server accepts.
    LONGEST_POLL_SECONDS = 30
    # The poll interval when the server gives no hint.
    DEFAULT_POLL_SECONDS = 1
    # The end of #wait that is left for the last response to arrive.
    REPLY_SECONDS = 0.1

    # The ID that ReservationClient#find takes.
    attr_reader :id
    # Distinguishes this reservation from earlier and later ones with the same ID.
    attr_reader :serial

    def initialize(transport, fields, sent_at) # :nodoc:
      @transport = transport
      @id, @serial = fields.values_at("id", "serial")
      @watch = Watch.new(self, nil)
      @lease_end = 0
      update(fields, sent_at)
    end

    # +:waiting+, +:offered+ (#poll claims the offer), +:held+, +:released+ or +:lost+.
    def state = @ended || @fields["state"].to_sym

    # Whether the reservation is granted and its lease is certainly running.
    def held? = remaining.positive?

    # The granted keys. A semaphore permit is one key, such as <tt>door#17</tt>.
    def keys = @fields["keys"] || []

    # The first of #keys.
    def key = keys.first

    # The fencing token, or nil before the grant is claimed.
    def token = @fields["token"]&.to_i

    # The estimated number of waiters ahead, or nil.
    def ahead = @fields["ahead"]

    # The estimated wait in seconds, or nil.
    def eta = @fields["eta_seconds"]

    # A waiter that polls again within this many seconds never misses its turn.
    def poll_after = @fields["poll_after_seconds"] || DEFAULT_POLL_SECONDS

    # Why the semaphore grants nothing: +:not_open+, +:paused+ or nil.
    def blocked = @fields["blocked"]&.to_sym

    # The Time at which the semaphore opens, or nil.
    def open_at = @fields["open_at"]&.then { |text| Time.iso8601(text) }

    # A lower bound on the rest of the lease, in seconds.
    def remaining = @ended ? 0 : [@lease_end - Clock.now, 0].max
    alias spare remaining # :nodoc:

    # Whether the reservation ended, or its lease may have expired, without a #release through this object.
    def lost? = state == :lost || (state == :held && !held?)

    # Keeps a waiter alive and claims an offer, waiting up to +wait+ seconds (at most 30) for one. Returns self.
    def poll(wait: 0)
      call("wait", wait: Terms.duration(:wait, wait, 0..LONGEST_POLL_SECONDS))
    end

    # Polls at the advised interval until the reservation is held, also through outages, and returns self. Yields self before
    # each poll. Raises Timeout after +seconds+, and the reservation then keeps its position.
    def wait(seconds)
      deadline = Clock.now + Terms.duration(:wait, seconds, 0..)
      until held?
        raise Timeout, ["reservation #{id} was not granted within #{seconds} s", *@outage].join(": ") if Clock.now >= deadline

        yield self if block_given?
        next_poll = poll_until(deadline)
        sleep Clock.nap(next_poll - Clock.now) until held? || Clock.now >= next_poll
      end
      self
    end

    # Renews the lease for +lease+ seconds, by default for its original duration. Never shortens it. Returns self.
    def renew(lease: nil)
      body = {lease_seconds: lease && Terms.duration(:lease, lease, 0..).ceil}.compact
      call("renew", body: body, fail_over_after: (remaining / 2.0).nonzero?) # the other half is for another address
    end

    # Leaves the queue or releases the keys. Succeeds if the reservation has already ended.
    def release
      Trap.escape do
        @watch.stop
        @ended ||= lost? ? :lost : :released
        @transport.request("DELETE", "/v1/reservations/#{id}", serial: serial)
      end
      nil
    end

    # Calls the block once, on another thread, with a Lost error when the lease of a held reservation is lost. Returns self.
    def on_lost(&)
      raise InvalidInput, "reservation #{id} has no lease yet; call wait first" unless token

      @watch.on_lost(&)
      self
    end

    def keep_alive(lease) # :nodoc:
      @watch.renew_below((lease || remaining) * 2 / 3.0)
      self
    end

    def inspect = "#<#{self.class} #{id} #{state}>" # :nodoc:

    private

    # Polls once, and returns when the next poll is due. Time spent in the long poll counts towards the advised interval.
    def poll_until(deadline)
      started = Clock.now
      call("wait", wait: (deadline - started - REPLY_SECONDS).clamp(0, [poll_after, LONGEST_POLL_SECONDS].min), deadline: deadline)
      # The lease is counted from the start of the long poll, so a second poll gives a tighter bound.
      call("wait", deadline: deadline) if state == :held && Clock.now > started + REPLY_SECONDS
      @outage = nil
      [started + poll_after, deadline].min
    rescue NotConnected, Indeterminate, ReservationError::Busy, ReservationError::Upgrading => error
      @outage = error.message
      pause = (error.retry_after if error.is_a?(ReservationError)) || DEFAULT_POLL_SECONDS
      [Clock.now + pause, deadline].min
    end

    def call(action, **options)
      raise ReservationError::NotFound.new("reservation #{id} has ended", problem: {"code" => "not_found"}) if @ended

      update(*@transport.request("POST", "/v1/reservations/#{id}/#{action}", serial: serial, **options))
    rescue ReservationError::NotFound
      @ended ||= :lost
      raise
    end

    def update(fields, sent_at)
      held = fields["state"] == "held"
      @lease_end = [@lease_end, sent_at + fields["expires_in_seconds"].to_f].max if held
      @fields = fields if held || @lease_end.zero? # a concurrent poll may return an older state
      self
    end
  end
end
