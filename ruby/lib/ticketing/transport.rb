# frozen_string_literal: true

require "json"
require_relative "endpoint"

module Ticketing
  # Sends JSON requests to the endpoint that responded last, and fails over to the others. Every request must be safe to repeat.
  class Transport # :nodoc:
    # A member waits 5 s for a leader before it responds.
    RESPONSE_SECONDS = 6
    # The pause after every endpoint has failed.
    RETRY_SECONDS = (0.1..0.3)
    # A proxy or member could not reach the leader.
    GATEWAY_STATUSES = [502, 503, 504].freeze

    def initialize(addresses, token, tls, timeout)
      @endpoints = Text.list(addresses).uniq.map { |address| Endpoint.new(address, tls) }
      raise InvalidInput, "no server address given; pass the address of the HTTP_BIND listener" if @endpoints.empty?
      raise InvalidInput, "the client token must not contain control characters" if token.match?(/[\x00-\x1f]/n)

      @headers = {"Content-Type" => "application/json", "User-Agent" => "ticketing-ruby/#{VERSION}"}
      @headers["Authorization"] = "Bearer #{token}" unless token.empty?
      @timeout = timeout
      @current = @endpoints.first
    end

    # Returns the decoded response and the time at which its request was sent. +wait+ is the duration of a long poll.
    # +fail_over_after+ shortens the first attempt, in seconds.
    def request(method, path, body: nil, serial: nil, wait: 0, deadline: nil, fail_over_after: nil)
      poll_end = Clock.now + wait
      with_failover([deadline, poll_end + @timeout].compact.min, fail_over_after) do |endpoint, seconds|
        sent_at = Clock.now
        left = (poll_end - sent_at).round(3).clamp(0, wait)
        query = URI.encode_www_form({serial: serial, wait: left.nonzero?}.compact)
        response = endpoint.call(method, "#{path}?#{query}".chomp("?"), body && JSON.generate(body), @headers,
                                 [seconds, left + RESPONSE_SECONDS].min)
        [decode(response, endpoint.url), sent_at]
      end
    end

    def close
      @endpoints.each(&:close)
    end

    # Omits the client token.
    def inspect
      @endpoints.map(&:url).join(",")
    end

    private

    def with_failover(deadline, first_seconds)
      failures = []
      @endpoints.rotate(@endpoints.index(@current)).cycle do |endpoint|
        @current = endpoint
        left = deadline - Clock.now
        break unless left.positive?

        return yield endpoint, [left, (first_seconds if failures.empty?)].compact.min
      rescue NotConnected, Indeterminate => error
        failures << error
        sleep((deadline - Clock.now).clamp(0, rand(RETRY_SECONDS))) if (failures.size % @endpoints.size).zero?
      end
      raise summarize(failures)
    end

    def summarize(failures)
      causes = failures.map(&:message).uniq.join("; ")
      return NotConnected.new("no server was reachable: #{causes}") if failures.none?(Indeterminate)

      Indeterminate.new("no response before the deadline; outcome unknown, retry with the same ID: #{causes}")
    end

    def decode(response, url)
      status = response.code.to_i
      fields = parse(response.body.to_s)
      return fields if status == 204 || (response.is_a?(Net::HTTPSuccess) && (fields.key?("state") || fields.key?("keys")))
      if GATEWAY_STATUSES.include?(status) && fields["code"] != "upgrading"
        raise Indeterminate, "#{url}: #{fields["detail"] || "status #{status}"}"
      end

      raise ReservationError.from(status, fields, response["Retry-After"]&.to_i, url)
    end

    def parse(body)
      Hash.try_convert(JSON.parse(body)) || {}
    rescue JSON::ParserError
      {}
    end
  end
end
