# frozen_string_literal: true

require "openssl"
require "socket"

module Ticketing
  # The steps of opening a connection, for the lock protocol and for HTTP. Each caller waits for its socket in its own way.
  module Dial # :nodoc:
    # An IP address may take this long if its name has others to try. A lost packet is sent again after a second.
    ADDRESS_SECONDS = 2

    class << self
      # Yields each IP address of the host, and the time by which to give it up, until the block raises no SystemCallError.
      # Returns the value of the block.
      def reach(host, port, deadline)
        addresses = TLS::IP_ADDRESS.match?(host) ? resolve(host, port) : resolve_by(deadline, host, port)
        begin
          share = (deadline - Clock.now) / addresses.size
          yield addresses.first, addresses.one? ? deadline : Clock.now + [share, ADDRESS_SECONDS].min
        rescue SystemCallError
          raise if addresses.one?

          addresses = addresses.drop(1)
          retry
        end
      end

      # Returns a TLS stream whose certificate is valid for +host+ or +alias_host+. It tries to resume the +session+.
      # Yields +:wait_readable+ or +:wait_writable+ whenever the handshake has to wait for the socket.
      def secure(socket, context, host, alias_host: host, session: nil)
        stream = OpenSSL::SSL::SSLSocket.new(socket, context)
        stream.sync_close = true
        stream.hostname = host unless TLS::IP_ADDRESS.match?(host)
        stream.session = session if session
        while (event = stream.connect_nonblock(exception: false)).is_a?(Symbol)
          yield event
        end
        check_identity(stream, host, alias_host) unless context.verify_mode == OpenSSL::SSL::VERIFY_NONE
        stream
      end

      private

      def resolve(host, port) = Addrinfo.getaddrinfo(host, port, nil, :STREAM)

      # Older resolvers ignore a timeout, and before Ruby 3.3 also an interrupt. During the exit, no thread can start.
      def resolve_by(deadline, host, port)
        resolver = Shutdown.thread("resolver") do # ends with the system's own timeout at the latest
          resolve(host, port)
        rescue StandardError => error
          error # raising it here would end a program that has set Thread.abort_on_exception
        end
        raise Errno::ETIMEDOUT, "the name was not resolved in time" unless resolver.join(deadline - Clock.now)

        outcome = resolver.value || resolve(host, port) # nil if the exit has killed the thread
        raise outcome if outcome.is_a?(StandardError)

        outcome
      rescue ThreadError
        resolve(host, port)
      ensure
        resolver&.kill
      end

      def check_identity(stream, host, alias_host)
        certificate = stream.peer_cert
        stream.post_connection_check(host) unless certificate && OpenSSL::SSL.verify_certificate_identity(certificate, alias_host)
      end
    end
  end
end
