# frozen_string_literal: true

require "net/http"
require "openssl"
require "socket"

module Ticketing
  # Opens sockets to one HTTP listener. It also works during the exit, when no thread can start.
  class Dialer # :nodoc:
    # The longest wait for one IP address, and for the TLS handshake.
    STEP_SECONDS = 2

    # An https +uri+ without +tls+ uses the default roots of the process.
    def initialize(uri, tls)
      @host = uri.hostname
      @port = uri.port
      @tls = tls || default_tls if uri.is_a?(URI::HTTPS)
    end

    # Waits up to +seconds+ for the name, and as long for the socket, or raises Net::OpenTimeout. It tries to resume the TLS +session+.
    def dial(seconds, session)
      addresses = TLS::IP_ADDRESS.match?(@host) ? resolve : resolve_within(seconds)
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

    def resolve = Addrinfo.getaddrinfo(@host, @port, nil, :STREAM)

    # The resolver ignores a timeout, and before Ruby 3.3 also an interrupt.
    def resolve_within(seconds)
      resolver = Shutdown.thread("resolver") do # ends with the system's own timeout at the latest
        resolve
      rescue StandardError => error
        error # raising it here would end a program that has set Thread.abort_on_exception
      end
      raise Net::OpenTimeout, "the name was not resolved in time" unless resolver.join(seconds)

      outcome = resolver.value || resolve # nil if the exit has killed the thread
      raise outcome if outcome.is_a?(StandardError)

      outcome
    rescue ThreadError
      resolve
    ensure
      resolver&.kill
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
