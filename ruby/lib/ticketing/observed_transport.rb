# frozen_string_literal: true

require "uri"
require_relative "observed_call"
require_relative "observer"
require_relative "transport"

module Ticketing
  # Reports each call to an Observer, once for all its attempts. A client without one uses a plain Transport.
  class ObservedTransport < Transport # :nodoc:
    ON_RESERVATIONS = {"PUT" => "create", "GET" => "read", "PATCH" => "change", "DELETE" => "delete"}.freeze
    ON_OTHERS = {"keys" => "lookup", "maps" => "map", "semaphores" => "semaphore"}.freeze
    # A proxy can send any text as a code, and results become the labels of metrics.
    ERROR_CODE = /\A[a-z_]{1,32}\z/

    def initialize(observer, *arguments, **options)
      super(*arguments, **options)
      @observer = observer
    end

    def request(call)
      observed = ObservedCall.new(**describe(call), result: "canceled", context: @observer.context, started_at: Time.now)
      started = Clock.now
      fields = super
      observed.result = call.status == 202 ? "waiting" : "ok"
      fields
    rescue Error => error
      observed.result = result(call, error)
      raise
    ensure
      finish(observed, call, started) if started
    end

    def close
      super
      @observer.flush
    end

    private

    def describe(call)
      collection, name, action = call.path.delete_prefix("/v1/").split("/")
      return {operation: ON_OTHERS.fetch(collection)} unless collection == "reservations"

      {operation: action || ON_RESERVATIONS.fetch(call.verb), id: URI.decode_www_form_component(name)}
    end

    def result(call, error)
      return "unexpected" if error.is_a?(UntrustedServer)
      return Clock.now >= call.deadline ? "timeout" : "indeterminate" if error.is_a?(NotConnected) || error.is_a?(Indeterminate)

      code = error.is_a?(ReservationError) ? error.code : call.code
      return code if code.is_a?(String) && ERROR_CODE.match?(code.b)

      error.is_a?(ReservationError::Busy) ? "busy" : "unexpected"
    end

    def finish(observed, call, started)
      observed.duration = Clock.now - started
      observed.member = call.member
      @observer.report(observed.freeze)
    end
  end
end
