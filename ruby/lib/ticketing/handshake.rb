# frozen_string_literal: true

module Ticketing
  # Authenticates a connection and finds out what the server speaks, before any request is sent.
  #
  # A base-protocol server closes the connection on the hello, and so do the listeners of other protocol versions, which would
  # misread an acquire. A second connection tells them apart, and a third carries the requests.
  class Handshake # :nodoc:
    CHALLENGE_BYTES = 256
    NO_GREETING = "no greeting yet; the port may require TLS, serve another protocol, or be delaying this host after wrong client tokens"

    attr_reader :channel, :hello
    # Holds the bytes that arrived behind the reply to the hello.
    attr_reader :reader
    # The leader that the server named, or nil.
    attr_reader :leader
    # The round-trip time in seconds, or nil if the server was not asked anything.
    attr_reader :round_trip

    # The block closes the previous Channel and opens another.
    def initialize(server, config, &dial)
      @server = server
      @config = config
      @dial = dial
    end

    # Returns self. Raises if a connection drops, because that says nothing about the server.
    def call
      unless @server.base?
        @hello = greet unless @config.strict
        return self if @hello

        check_version
        @server.speaks_base
      end
      @hello = Hello::BASE
      authenticate
      self
    end

    private

    def address = @server.address

    def greet
      authenticate
      reply = ask(Frames::HELLO)
      return Hello.new(reply) if reply.op == "H"
      return if reply.text == "bad_op"

      raise ConnectionEnded, "unexpected reply to the hello: #{(reply.op + reply.text).inspect}"
    end

    def check_version
      authenticate
      begin
        reply = ask(Frames::VERSION_CHECK)
        wrong_protocol("protocol 0.3 or 0.1") if reply.text == "bad_key"
      rescue EOFError, Errno::ECONNRESET
        raise unless @config.strict # which also serves implementations that close without an error frame
      end
    end

    # Returns the first reply that is not a leader notice.
    def ask(frame)
      sent_at = Clock.now
      @channel.transmit(frame)
      loop do
        @reader.feed(@channel.receive) do |reply|
          raise AuthFailed.new("#{address} rejected the client token; check token:", address: address) if reply.text == "auth_failed"

          @leader = reply.text if %w[L M].include?(reply.op)
          @round_trip = Clock.now - sent_at
          return reply unless reply.op == "L"
        end
      end
    end

    def authenticate
      @channel = @dial.call
      @reader = Frames::Reader.new
      nonce = read_nonce
      @channel.transmit(@config.digest(nonce) << "\n")
    end

    def read_nonce
      line = "".b
      until line.include?("\n") || line.bytesize > CHALLENGE_BYTES
        line << @channel.receive
        wrong_protocol("protocol 3") if line.start_with?("TCKCLI3")
      end
      nonce = line[/\Asha256 (.+)\n\z/, 1]
      wrong_protocol("an unknown protocol") if nonce.nil? || line.bytesize > CHALLENGE_BYTES
      nonce
    rescue Errno::ETIMEDOUT
      raise ConnectionEnded, NO_GREETING
    end

    def wrong_protocol(name)
      raise WrongProtocol.new("#{address} speaks #{name}; use the server's BIND port, #{Address::DEFAULT_PORT} by default",
                              address: address)
    end
  end
end
