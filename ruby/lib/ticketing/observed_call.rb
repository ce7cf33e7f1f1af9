# frozen_string_literal: true

module Ticketing
  # A finished call of the HTTP API, with all its retries, as the +observer+ of a ReservationClient gets it.
  #
  # [operation]  "create", "wait", "read", "renew", "change", "delete", "lookup", "map" or "semaphore"
  # [result]     "ok", "waiting" if the reservation is still queued, or the server's error code. Without a decision, it is "timeout"
  #              if the call's own limit ran out, "canceled" after an interrupt, "unexpected" if the address does not lead to a
  #              trusted Ticketing server, and otherwise "indeterminate".
  # [member]     the URL of the last attempt
  # [id]         the reservation's ID, or nil
  # [started_at] a Time
  # [duration]   in seconds, including a long poll
  # [context]    what the client's +observer_context+ returned before the call, or nil
  ObservedCall = Struct.new(:operation, :result, :member, :id, :started_at, :duration, :context, keyword_init: true)
end
