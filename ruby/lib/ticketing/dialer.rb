# frozen_string_literal: true

require "openssl"
require "socket"
require "uri"
require_relative "dial"

module Ticketing
  # Opens sockets to one HTTP listener. It also works during the exit, when no thread can start.
  class Dialer # :nodoc:
    # The longest wait for the last IP address, and for the TLS handshake. Another listener may be able to serve the call.
    STEP_SECONDS = 2

    # An https +uri+ without +tls+ uses the default roots of the process.
    def initialize(uri, tls)
      @host = uri.hostname
      @port = uri.port
      @tls = tls || default_tls if uri.is_a?(URI::HTTPS)
    end

    # Returns a stream within +seconds+, or raises Errno::ETIMEDOUT. It tries to resume the TLS +session+.
    def dial(seconds, session)
      deadline = Clock.now + seconds
      socket = Dial.reach(@host, @port, deadline) { |address, till| address.connect(timeout: (till - Clock.now).clamp(0, STEP_SECONDS)) }
      socket.setsockopt(:TCP, :NODELAY, 1)
      ready = @tls ? secure(socket, session, [deadline, Clock.now + STEP_SECONDS].min) : socket
    ensure
      socket&.close unless ready
    end

    private

    def default_tls
      context = OpenSSL::SSL::SSLContext.new
      context.set_params(min_version: OpenSSL::SSL::TLS1_2_VERSION, verify_mode: OpenSSL::SSL::VERIFY_PEER,
                         verify_hostname: false) # Dial.secure checks the host, which may be an IP address
      context
    end

    def secure(socket, session, deadline)
      Dial.secure(socket, @tls, @host, session: session) do |event|
        left = deadline - Clock.now
        raise Errno::ETIMEDOUT, "TLS was not established in time" unless left.positive? && socket.public_send(event, left)
      end
    end
  end
end
