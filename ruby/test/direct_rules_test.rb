# frozen_string_literal: true

require_relative "direct"
require_relative "places_rules_test"
require_relative "hello_test"
require_relative "waiting_test"

# The rules with the direct path open. Only tests that this changes are rewritten.
class DirectRulesTest < PlacesRulesTest
  include Direct

  parallelize_me!

  def without_calls
    %w[04_asks_on 04_waits 05_what_is_asked 06_a_lease_is_kept 10_an_acquire_of_which 16 18_interrupted_before 20_a_client_token
       26_connecting]
  end

  def without_leader
    %w[02 03 09_a_late_send 09_time_up_before 20_errors 27_a_lease_begins_anew 27_one_who_fails 27_who_asks_late]
  end

  # Full buffers end the connection here; see DirectPathTest.
  def test_04_a_new_leader_is_asked_at_once_for_what_the_silent_one_has_not_taken
    silent, leader = Array.new(2) { server }
    made = connected(silent, leader)
    held = made.acquire("held", 5, 60, 0)
    silent.say("now stall")
    calls = %w[first second].map { |key| waiting { made.acquire(key, 20, 60, 0).key } }
    waiting { held.close }
    leader.say("now notice #{leader.address}")
    assert_equal %w[first second], calls.map(&:value)
    acquires(leader, 2)
    assert_equal(%w[held first second], leader.events.select { %w[join release].include?(_1["event"]) }.map { _1["key"] })
  end
end

class DirectHelloTest < HelloTest
  include Direct

  parallelize_me!

  def without_calls = %w[a_server_that_withdraws follows_the_advertised reconnects_until does_not_advise]
  def without_leader = %w[strict tickets_survive a_server_that_answers a_server_without names_the_leader does_not_follow]
end

class DirectWaitingTest < WaitingTest
  include Direct

  parallelize_me!

  def without_calls = %w[waiters_return]
end
