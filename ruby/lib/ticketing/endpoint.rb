# frozen_string_literal: true

require "net/http"

module Ticketing
  # One HTTP listener and the idle connections to it. Safe for threads and forks.
  class Endpoint # :nodoc:
    CONNECT_SECONDS = 2
    IDLE_CONNECTIONS = 16
    FAILURES = [SystemCallError, IOError, SocketError, OpenSSL::SSL::SSLError, ::Timeout::Error, Net::HTTPBadResponse,
                Net::HTTPHeaderSyntaxError].freeze

    attr_reader :url

    def initialize(address, tls)
      @uri = parse(address, tls)
      @url = @uri.to_s.chomp("/")
      @tls = tls
      @idle = []
      @pid = Process.pid
    end

    # Returns the response. Raises NotConnected if nothing was sent, and Indeterminate if the request may have taken effect.
    def call(method, path, body, headers, seconds)
      http = idle.pop || connect(seconds)
      http.read_timeout = http.write_timeout = seconds
      response = http.send_request(method, @uri.path.chomp("/") + path, body, headers)
    rescue Net::HTTPBadResponse
      raise ReservationError.new("#{url} does not speak HTTP; use the address of the HTTP_BIND listener", address: url)
    rescue *FAILURES => error
      raise if error.instance_of?(::Timeout::Error) # the caller's own Timeout.timeout

      close
      raise (http ? Indeterminate : NotConnected).new("#{url}: #{error.message}", address: url)
    ensure
      response && idle.size < IDLE_CONNECTIONS ? idle.push(http) : http&.finish
    end

    def close
      idle.slice!(0..).each(&:finish)
    end

    private

    # A forked child must not use its parent's connections, nor shut their TLS sessions down.
    def idle
      @idle = [] unless @pid == Process.pid
      @pid = Process.pid
      @idle
    end

    def connect(seconds)
      http = Net::HTTP.new(@uri.hostname, @uri.port, nil)
      http.open_timeout = [seconds, CONNECT_SECONDS].min
      http.max_retries = 0
      http.use_ssl = @uri.is_a?(URI::HTTPS)
      http.min_version = OpenSSL::SSL::TLS1_2_VERSION
      http.cert_store = @tls&.cert_store
      http.verify_mode = @tls ? @tls.verify_mode : OpenSSL::SSL::VERIFY_PEER
      http.start
    end

    def parse(address, tls)
      raise InvalidInput, "an address must not contain credentials; pass the client token as token:" if address.include?("@")

      scheme = tls ? "https" : "http"
      uri = URI(address.include?("://") ? address : "#{scheme}://#{address}")
      raise URI::InvalidURIError unless uri.is_a?(URI::HTTP) && !uri.host.to_s.empty? && Address::PORTS.cover?(uri.port)
      raise InvalidInput, "tls is set, but #{address} is not encrypted; use https://" if tls && !uri.is_a?(URI::HTTPS)

      uri
    rescue URI::InvalidURIError
      raise InvalidInput, "address #{address.inspect} must be host:port, or an http or https URL"
    end
  end
end
