# frozen_string_literal: true

require_relative "scripted"

# A lone request soon after a reply is written by its caller's thread, under the same rules as any other.
class LoneRequestTest < Minitest::Test
  include Scripted

  parallelize_me!

  # Keeps the link's thread in its nap until its socket wakes it, or a test lets it go on.
  module Observed
    attr_accessor :before_write, :asleep

    def wait(seconds = nil, write: false)
      nil until (readable = super) || !asleep
      readable
    end

    def write(bytes)
      before_write&.call
      super
    end
  end

  # Returns a broker whose only usable connection has just had a reply, and that connection's channel.
  def napping(peer)
    made = connected(peer)
    sessions = sessions_of(made)
    exchange = exchange_of(made)
    exchange.define_singleton_method(:choose) { |request, usable| (usable & sessions).first || super(request, usable) }
    session = exchange.exclusively { exchange.members.usable.first }
    channel = session.instance_variable_get(:@channel).extend(Observed)
    wait_until("nap") do
      made.acquire("first", 5, 30, 0).release
      exchange.exclusively { channel.asleep = session.instance_variable_get(:@napping) } && settled?(session, channel)
    end
    [made, channel]
  end

  # The nap may have ended just before it was prolonged.
  def settled?(session, channel)
    thread = session.instance_variable_get(:@link).instance_variable_get(:@thread)
    wait_until("sleep") { thread.backtrace_locations.any? { _1.base_label == "select" } }
    channel.asleep = thread.backtrace_locations.any? { _1.path == __FILE__ } && session.instance_variable_get(:@napping)
  end

  def test_the_caller_writes_and_silence_is_still_noticed
    peer = server
    made, channel = napping(peer)
    writers = Queue.new
    channel.before_write = -> { writers << Thread.current }
    peer.say("now silence")
    call = in_thread { made.acquire("seat", 60, 30, 0) }
    assert_equal call, writers.pop
    channel.asleep = false
    clock.advance(Ticketing::Liveness::REPLY_SECONDS)
    refute_equal call, writers.pop, "the link's thread sends the probe"
  end

  def test_a_failed_write_ends_the_connection_and_the_request_takes_another
    peer = server
    made, channel = napping(peer)
    channel.before_write = lambda do
      channel.asleep = false
      raise Errno::EPIPE
    end
    clock.run
    assert_equal "seat", made.acquire("seat", 60, 30, 0).key
    assert_equal 1, wait_until("the acquire") { acquires(peer).count { _1["key"] == "seat" }.nonzero? }
    peer.event("closed")
  end
end
