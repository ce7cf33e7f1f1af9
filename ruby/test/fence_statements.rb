# frozen_string_literal: true

require "socket"

module Fencing
  # Relays one connection to a database, and counts its round trips: the responses that follow a request.
  class Relay
    attr_reader :round_trips

    # The block may rewrite what the client sends.
    def initialize(port, &rewrite)
      @listener = TCPServer.new("127.0.0.1", 0)
      @rewrite = rewrite || :itself.to_proc
      @round_trips = 0
      @thread = Thread.new { TCPSocket.open("127.0.0.1", port) { |server| copy(@listener.accept, server) } }
    end

    def port = @listener.addr[1]

    def close
      @thread.kill.join
      @listener.close
    end

    private

    def copy(client, server)
      asked = false
      loop do
        from_client = IO.select([client, server]).first.include?(client)
        @round_trips += 1 if asked && !from_client
        asked = from_client
        from_client ? server.write(@rewrite.call(client.readpartial(65_536))) : client.write(server.readpartial(65_536))
      end
    rescue EOFError, Errno::ECONNRESET
      nil
    ensure
      client.close
    end
  end

  # What the fence's statements cost, and what they lock.
  module Statements
    def test_round_trips_do_not_grow_with_the_keys
      through_relay do |seats, relay|
        plain = round_trips(seats, relay) { nil }
        [1, 4, 16].product([1, 1, 2]).each do |size, token|
          cart = holder(token, Array.new(size) { |index| "cart-#{size}-#{index}" })
          assert_equal postgresql? ? 4 : 9, round_trips(seats, relay) { Fence.guard(cart, connection: seats.connection) } - plain
        end
      end
    end

    def test_a_record_adds_only_its_reload
      through_relay do |seats, relay|
        seat = seats.find(@seat.id)
        plain = Array.new(2) { round_trips(seats, relay) { seat.lock! } }.last
        assert_equal postgresql? ? 4 : 9, round_trips(seats, relay) { Fence.guard(holder(1), seat) } - plain
      end
    end

    # The table is so small that InnoDB would scan it for a list of names.
    def test_keys_are_locked_in_byte_order_and_other_keys_do_not_wait
      connection.execute("DELETE FROM ticketing_fence")
      keys = %w[B a m z é]
      guard(holder(1, keys))
      waiter = nil
      @seats.transaction do
        guard(holder(2, %w[m]))
        assert elsewhere { guard(holder(3, keys - %w[m])) }.join(PATIENCE)
        waiter = elsewhere { guard(holder(4, keys.reverse)) }
        wait_until("the first two keys are locked") { locked?("B") && locked?("a") }
        assert elsewhere { guard(holder(3, %w[z é])) }.join(PATIENCE)
      end
      waiter.join
    end

    def locked?(key)
      name = postgresql? ? "'#{key}'::bytea" : "'#{key}'"
      elsewhere { _1.select_rows("SELECT 1 FROM ticketing_fence WHERE name = #{name} FOR UPDATE SKIP LOCKED").empty? }.value
    end

    # Yields a model whose connection passes through a relay.
    def through_relay(rewrite = nil)
      config = @seats.connection_pool.db_config.configuration_hash
      relay = Relay.new(config[:port], &rewrite)
      seats = Fencing.const_set("Relayed#{relay.object_id}", Class.new(ActiveRecord::Base))
      seats.table_name = "seats"
      seats.establish_connection(config.merge(port: relay.port, sslmode: "disable", reconnect: false))
      seats.count
      yield seats, relay
    ensure
      seats&.remove_connection
      relay&.close
    end

    def round_trips(seats, relay)
      before = relay.round_trips
      seats.transaction do
        yield
        seats.connection.execute("SELECT 1")
      end
      relay.round_trips - before
    end
  end

  module MariaDBStatements
    # Galera sees a conflict only between transactions that change the same row.
    def test_every_commit_increments_the_revision
      connection.execute("DELETE FROM ticketing_fence")
      [7, 7, 8].each { |token| guard(holder(token, %w[a b])) }
      assert_equal [8, 8, 3, 3], connection.select_values("SELECT token FROM ticketing_fence ORDER BY name")
    end

    def test_a_version_without_snapshot_isolation
      through_relay(->(data) { data.gsub("snapshot_isolation", "snapshot_isolatiox") }) do |seats|
        seat = seats.find(@seat.id)
        seats.transaction { Fence.guard(holder(2), seat) }
        assert_raises(Fence::Stale) { seats.transaction { Fence.guard(holder(1), seat) } }
      end
    end
  end
end
