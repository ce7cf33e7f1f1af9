# frozen_string_literal: true

module Ticketing
  # The bytes of the client protocol: a letter, a binary header whose length the letter gives, text, and a line feed.
  module Frames # :nodoc:
    LONGEST_BYTES = 192 # without the line feed
    # A resumable acquire that cancels nothing, so that servers without the H frame reply too.
    HELLO = "J#{"\0" * 20}ticketing/hello\n".b.freeze
    # Protocol 1 rejects this acquire for its lease; protocols 0.3 and 0.1 reject it for its key.
    VERSION_CHECK = "A\0\0\0\1      kk\n".b.freeze

    module_function

    def acquire(wait, lease, owner, key)
      [0x41, wait, lease, owner].pack("CCCQ>") << key << "\n"
    end

    def join(wait, lease, age, owner, place, key)
      [0x4a, wait, lease, age, owner, place].pack("CCCS>Q>Q>") << key << "\n"
    end

    def timed(wait_ms, lease, age_ms, owner, place, keys)
      frame = [0x57, wait_ms, lease, age_ms, owner, place, keys.size].pack("CL>CL>Q>Q>C")
      keys.each { |key| frame << key.bytesize << key.b }
      frame << "\n"
    end

    def release(token, key)
      [0x52, token].pack("CQ>") << key << "\n"
    end

    def extend_lease(token, lease, key)
      [0x58, token, lease].pack("CQ>C") << key << "\n"
    end

    # One frame of the server. What its letter does not carry is nil.
    Reply = Struct.new(:op, :token, :owner, :age, :age_ms, :place, :ahead, :capabilities, :flags, :sequence, :grace_ms, :text,
                       keyword_init: true)

    # The header of each reply: how it is packed, its length, and what its numbers are.
    HEADERS = {
      "A" => ["Q>Q>", 16, %i[token owner]],
      "T" => ["Q>", 8, %i[owner]],
      "B" => ["Q>", 8, %i[owner]],
      "R" => ["Q>", 8, %i[token]],
      "N" => ["Q>", 8, %i[token]],
      "M" => ["", 0, []],
      "L" => ["", 0, []],
      "E" => ["", 0, []]
    }.freeze

    # Where the server knows places it is asked with a join, and answers that with G instead of A.
    HEADERS_WITH_PLACES = HEADERS.except("A").merge(
      "Q" => ["Q>Q>L>", 20, %i[owner place ahead]],
      "G" => ["Q>Q>S>", 18, %i[token owner age]],
      "X" => ["Q>", 8, %i[token]]
    ).freeze

    # A server that sends H frames may gain capabilities during a connection.
    ALL_HEADERS = HEADERS.merge(
      HEADERS_WITH_PLACES,
      "H" => ["L>CQ>L>", 17, %i[capabilities flags sequence grace_ms]],
      "W" => ["Q>Q>L>", 20, %i[token owner age_ms]]
    ).freeze

    # Cuts what arrives into replies.
    class Reader # :nodoc:
      def initialize
        @headers = ALL_HEADERS
        @bytes = "".b
      end

      # From here on, accepts only the replies that a server with this Hello may send.
      def restrict(hello)
        @headers = hello.resumable? ? HEADERS_WITH_PLACES : HEADERS unless hello.reported?
      end

      # Takes bytes in and yields each reply that is whole. Raises ConnectionEnded at a reply that no server may send.
      def feed(bytes)
        @bytes << bytes
        while (reply = take)
          yield reply unless reply == :keep_alive
        end
      end

      private

      def take
        return if @bytes.empty?
        return @bytes.slice!(0, 1) && :keep_alive if @bytes.start_with?("\n")

        op = @bytes[0]
        packed, length, names = @headers.fetch(op) { raise ConnectionEnded, "protocol error: unknown reply #{op.inspect}" }
        finish = @bytes.index("\n", 1 + length) # the header may hold a line feed of its own
        raise ConnectionEnded, "protocol error: reply longer than #{LONGEST_BYTES} bytes" if (finish || @bytes.bytesize) > LONGEST_BYTES
        return unless finish

        frame = @bytes.slice!(0, finish + 1)
        numbers = names.zip(frame[1, length].unpack(packed)).to_h
        raise ConnectionEnded, "protocol error: fencing token 0" if numbers[:token] == 0

        Reply.new(op: op, text: frame[(1 + length)...-1], **numbers)
      end
    end
  end
end
