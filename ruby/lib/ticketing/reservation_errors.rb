# frozen_string_literal: true

module Ticketing
  # The server expects a longer wait for a permit than +max_wait+, and has created nothing.
  class WaitTooLong < Timeout
    # Seconds to wait before a retry, or nil.
    attr_reader :retry_after

    def initialize(message = nil, retry_after: nil, address: nil)
      super(message, address: address)
      @retry_after = retry_after
    end
  end

  # The reservation API rejected a request. Each +code+ that callers handle has a subclass.
  class ReservationError < Error
    # The HTTP status.
    attr_reader :status
    # The stable error code of the API, or nil if the response did not come from Ticketing.
    attr_reader :code
    # Seconds to wait before a retry, or nil.
    attr_reader :retry_after
    # The keys that are taken, for Unavailable.
    attr_reader :keys
    # The operator's reason, such as "sold out", for Closed.
    attr_reader :reason
    # Why the reservation is gone, for NotFound; see Reservation#ended.
    attr_reader :ended

    def initialize(message = nil, status: nil, problem: {}, retry_after: nil, address: nil)
      super(message, address: address)
      @status = status
      @code, @reason = problem.values_at("code", "reason")
      @ended = problem["ended"]&.to_sym
      @keys = Array(problem["keys"])
      @retry_after = retry_after
    end

    # The reservation has ended or never existed.
    class NotFound < ReservationError; end
    # No semaphore has this name.
    class UnknownSemaphore < ReservationError; end
    # The ID belongs to a reservation with different parameters, a permit cannot change, or an operator's change is rejected.
    class Conflict < ReservationError; end
    # Some of the #keys are taken, and the reservation does not queue.
    class Unavailable < ReservationError; end
    # The reservation is still waiting, so it has no lease to renew and no keys to change.
    class NotHeld < ReservationError; end
    # The semaphore is closed; see #reason.
    class Closed < ReservationError; end
    # The server is at a limit; see #retry_after.
    class Busy < ReservationError; end
    # Some cluster members do not support reservations yet; see #retry_after.
    class Upgrading < ReservationError; end
    # The server has no such route or method; check the address and its path.
    class Unsupported < ReservationError; end

    BY_CODE = { # :nodoc:
      "not_found" => NotFound, "unknown_semaphore" => UnknownSemaphore, "conflict" => Conflict, "unavailable" => Unavailable,
      "not_held" => NotHeld, "closed" => Closed, "busy" => Busy, "upgrading" => Upgrading,
      "method_not_allowed" => Unsupported, "unknown_route" => Unsupported
    }.freeze
    BY_STATUS = {400 => InvalidInput, 401 => AuthFailed, 403 => Forbidden, 413 => InvalidInput, 422 => InvalidInput}.freeze # :nodoc:

    def self.from(status, problem, retry_after, address) # :nodoc:
      fields = Array(problem["errors"]).grep(Hash).map { |field| field.values_at("location", "message").compact.join(": ") }
      detail = problem["detail"] || "unexpected response with status #{status}; check that #{address} is the HTTP_BIND listener"
      message = [detail, *fields].join("; ")
      return BY_STATUS[status].new(message, address: address) if BY_STATUS.key?(status)
      return WaitTooLong.new(message, retry_after: retry_after, address: address) if problem["code"] == "wait_too_long"

      kind = status == 429 ? Busy : BY_CODE.fetch(problem["code"], self) # a proxy's 429 has no code
      kind.new(message, status: status, problem: problem, retry_after: retry_after, address: address)
    end
  end
end
