# frozen_string_literal: true

require_relative "scripted"

# How the callers of a crowd return after their waits have run out.
class TurnstileTest < Minitest::Test
  include Scripted

  parallelize_me!

  WIDTH = Ticketing::Turnstile::WIDTH
  CROWD = Ticketing::Turnstile::CROWD_CALLERS

  # A caller who makes way for other threads stays away until the test lets it back, as in a busy process.
  def setup
    super
    @server = server("hello capabilities=3\non join taken always: timeout")
    @broker = connected(@server)
    @away = away = Queue.new
    exchange_of(@broker).turnstile.define_singleton_method(:sleep) { |_| away.pop }
  end

  def time_out(wait = 1) = assert_raises(Ticketing::Timeout) { @broker.acquire("taken", wait, 30, 0) }

  def held_back?(call) = call.stop? && call.backtrace_locations&.any? { _1.base_label == "pass" }

  # Makes a crowd, and returns the threads of so many further callers, in the order in which they are held back.
  def held_back(count)
    CROWD.times { time_out }
    Array.new(count) do
      call = in_thread { time_out }
      wait_until("held caller") { !call.alive? || held_back?(call) }
      assert_predicate call, :alive?
      call
    end
  end

  # From here on, only another thread can wake a new sleeper.
  def stop_polling = clock.define_singleton_method(:poll_seconds) { 3600 }

  def test_only_a_few_callers_of_a_crowd_are_ready_to_run
    stop_polling
    calls = held_back(3 * WIDTH)
    assert_equal WIDTH, @away.num_waiting
    assert_equal :released, @broker.acquire("free", 1, 30, 0).release
    assert_equal 3 * WIDTH, calls.count(&:alive?)
    @away.close
    calls.each(&:join)
  end

  def test_an_interrupted_caller_passes_its_turn_on
    stop_polling
    calls = held_back(2 * WIDTH + 2)
    calls[0].kill
    calls[WIDTH + 1].raise(Ticketing::Timeout, "interrupted")
    assert_equal "interrupted", calls[WIDTH + 1].value.message
    calls.values_at(0, WIDTH, 2 * WIDTH, 2 * WIDTH + 1).each(&:join)
    assert_equal calls.size - 5, calls.count(&:alive?)
  end

  def test_a_caller_is_held_back_for_a_limited_time_which_its_error_reports
    call = held_back(WIDTH + 1).last
    error = ends_after(Ticketing::Turnstile::MAX_SECONDS, call)
    assert_in_delta Ticketing::Turnstile::MAX_SECONDS, error.elapsed
  end

  def test_nobody_is_held_back_without_a_crowd
    @away << :unused
    CROWD.times { time_out }
    clock.advance(Ticketing::Turnstile::CROWD_SECONDS)
    CROWD.times { time_out }
    assert_equal 1, @away.size
  end

  def test_a_call_that_does_not_wait_is_not_held_back
    @away << :unused
    (CROWD + 1).times { time_out(0) }
    assert_equal 1, @away.size
  end
end
