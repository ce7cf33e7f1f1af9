# frozen_string_literal: true

require "net/http"
require "openssl"
require "socket"

module Ticketing
  # Opens sockets to one HTTP listener. It starts no thread, because none can start during the exit.
  class Dialer # :nodoc:
    # The longest wait for one IP address, and for the TLS handshake.
    STEP_SECONDS = 2

    # An https +uri+ without +tls+ uses the default roots of the process.
    def initialize(uri, tls)
      @host = uri.hostname
      @port = uri.port
      @tls = tls || default_tls if uri.is_a?(URI::HTTPS)
    end

    # Returns a socket within +seconds+ after resolving the name, or raises Net::OpenTimeout. It tries to resume the TLS +session+.
    def dial(seconds, session)
      addresses = Addrinfo.getaddrinfo(@host, @port, nil, :STREAM)
      deadline = Clock.now + seconds
      socket = reach(addresses, deadline)
      socket.setsockopt(:TCP, :NODELAY, 1)
      ready = @tls ? secure(socket, session, [deadline, Clock.now + STEP_SECONDS].min) : socket
    rescue Errno::ETIMEDOUT
      raise Net::OpenTimeout, "the connection was not established in time"
    ensure
      socket&.close unless ready
    end

    private

    def default_tls
      context = OpenSSL::SSL::SSLContext.new
      context.set_params(min_version: OpenSSL::SSL::TLS1_2_VERSION, verify_mode: OpenSSL::SSL::VERIFY_PEER,
                         verify_hostname: false) # #secure checks the host, which may be an IP address
      context
    end

    def reach(addresses, deadline)
      share = (deadline - Clock.now) / addresses.size
      addresses.first.connect(timeout: share.clamp(0, STEP_SECONDS))
    rescue SystemCallError
      raise if addresses.one?

      addresses = addresses.drop(1)
      retry
    end

    def secure(socket, session, deadline)
      stream = OpenSSL::SSL::SSLSocket.new(socket, @tls)
      stream.sync_close = true
      stream.hostname = @host unless TLS::IP_ADDRESS.match?(@host)
      stream.session = session if session
      while (wait = stream.connect_nonblock(exception: false)).is_a?(Symbol)
        left = deadline - Clock.now
        raise Errno::ETIMEDOUT unless left.positive? && socket.public_send(wait, left)
      end
      stream.post_connection_check(@host) unless @tls.verify_mode == OpenSSL::SSL::VERIFY_NONE
      stream
    end
  end
end
