# frozen_string_literal: true

require "openssl"

module Ticketing
  # Where the servers are and how they are spoken to, checked once.
  class Config # :nodoc:
    TOKEN_BYTES = 256
    # Tries to connect go from the first pause to the last, doubling.
    RECONNECT_SECONDS = (0.1..3.2)

    # Each server as host:port.
    attr_reader :addresses
    # The OpenSSL::SSL::SSLContext, or nil without TLS.
    attr_reader :tls
    # What wraps each call.
    attr_reader :middlewares
    # The members, as far as they are known.
    attr_reader :roster
    attr_reader :strict, :follow_leader

    def initialize(addresses, token: nil, tls: "off", logger: nil, middlewares: [], strict: false, follow_leader: true)
      @addresses = Address.list(addresses)
      @roster = Roster.new(@addresses)
      @strict = switch(:strict, strict)
      @follow_leader = switch(:follow_leader, follow_leader) && !@strict
      @token = check_token(token)
      @logger = logger
      @tls = TLS.context(tls) { |warning| warn(warning) }
      @middlewares = Class.new(Middlewares) { include(*middlewares) unless middlewares.empty? }.new
    end

    # The answer to the server's challenge. The client token itself is never sent.
    def digest(nonce)
      [OpenSSL::Digest::SHA256.digest(@token + nonce)].pack("m0").tr("+/", "-_").delete("=")
    end

    # One connection to each server, or two to the only one.
    def lines
      addresses.one? ? addresses * 2 : addresses
    end

    def warn(message)
      Shutdown.unshield { (@logger || Kernel).warn("ticketing: #{message}") }
    end

    # Without the client token.
    def inspect
      "#<#{self.class} #{addresses.join(",")}>"
    end

    private

    # Accepts the strings of an environment variable too, where "false" would otherwise count as true.
    def switch(name, value)
      case Text.list(value).join(" ").downcase
      when "true", "on", "yes", "1" then true
      when "false", "off", "no", "0", "" then false
      else raise InvalidInput, "#{name} is #{value.inspect}, and must be true or false"
      end
    end

    def check_token(token)
      text = Text.secret(token)
      raise InvalidInput, "the client token has more than #{TOKEN_BYTES} bytes" if text.bytesize > TOKEN_BYTES

      text
    end
  end
end
