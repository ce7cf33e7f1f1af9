# frozen_string_literal: true

require_relative "support"

class KeySetsTest < Minitest::Test
  parallelize_me!

  def setup
    @broker = broker(keep(Programs::Daemon.new).address)
  end

  def test_a_set_is_held_renewed_and_released_as_a_whole
    keys = Array.new(14) { |n| n.to_s.ljust(128, "x") } + %w[좌석 ten-bytes!]
    ticket = @broker.acquire_all(keys + keys, 0, 250, 0).renew
    assert_equal keys.sort, ticket.keys
    keys.each { |key| assert_raises(Ticketing::Timeout) { @broker.acquire_all([key, "free"], 0, 250, 0) } }
    assert_equal :released, ticket.release
    [*keys, "free"].each { |key| assert_operator @broker.acquire(key, 0, 250, 0).token, :>, ticket.token }
  end

  def test_opposite_orders_do_not_deadlock
    buyers = [%w[a b c d], %w[d c b a]].map { |keys| in_thread { Array.new(20) { @broker.acquire_all(keys, PATIENCE, 250, 0, &:token) } } }
    assert_equal 40, buyers.flat_map(&:value).uniq.size
  end

  def test_an_interrupted_set_leaves_every_queue
    @broker.acquire("a", 0, 250, 0)
    queued = Queue.new
    call = in_thread { @broker.acquire_all(%w[a b], 250, 250, 0, on_position: queued.method(:<<)) }
    queued.pop
    call.kill.join
    assert_equal "b", @broker.acquire("b", PATIENCE, 250, 0).key
  end

  def test_invalid_sets
    [[], nil, [*"a".."q"], ["a", "b c"]].each { |keys| assert_raises(Ticketing::InvalidInput) { @broker.acquire_all(keys, 0, 250, 0) } }
    assert_raises(Ticketing::InvalidInput) { @broker.acquire(%w[a b], 0, 60, 0) }
  end
end
