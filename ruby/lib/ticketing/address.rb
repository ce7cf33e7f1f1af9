# frozen_string_literal: true

module Ticketing
  # Parses the addresses of lock listeners into the form host:port.
  module Address # :nodoc:
    DEFAULT_PORT = 5225
    PORTS = (1..65_535)
    HOST_PORT = /\A(?<host>\[[\w:.%]+\]|[\w.-]*)(?::(?<port>\d{1,5}))?\z/

    # Returns the distinct addresses of a list. Raises InvalidInput.
    def self.list(value)
      items = Text.list(value)
      raise InvalidInput, "no server address given; pass host:port, such as 127.0.0.1:#{DEFAULT_PORT}" if items.empty?

      items.map { |item| parse(item) || raise(InvalidInput, problem(item)) }.uniq
    end

    # Returns nil unless the text is an address.
    def self.parse(text)
      text = Text.decode(text).downcase.delete_prefix("tcp://").chomp("/")
      bare_ipv6 = text.match?(/\A[\h:]*::[\h:]*\z/)
      may_end_in_port = text.match?(/\h:\d{4,5}\z/)
      text = "[#{text}]" if bare_ipv6 && !may_end_in_port
      match = HOST_PORT.match(text)
      return if match.nil? || text.match?(/\A\d*\z/)

      host = match[:host].empty? ? "127.0.0.1" : match[:host]
      port = (match[:port] || DEFAULT_PORT).to_i
      "#{host}:#{port}" if PORTS.cover?(port)
    end

    def self.problem(text)
      case text
      when /@/ then "an address must not contain credentials; pass the client token as token:"
      when %r{\Ahttps?://}i then "address #{text.inspect} is a URL; pass host:port, or use Ticketing::ReservationClient for HTTP"
      when %r{\A(tls|ssl)://}i then "address #{text.inspect} has a scheme; pass host:port, and set tls:"
      else "address #{text.inspect} must be host:port or [IPv6]:port, with a port of #{PORTS}"
      end
    end
    private_class_method :problem
  end
end
