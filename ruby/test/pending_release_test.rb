# frozen_string_literal: true

require_relative "scripted_http"

# H18: a release that was left to the background delays the creation of its own ID, and of no other.
class PendingReleaseTest < Minitest::Test
  ID = "cart-12"
  SIMILAR_IDS = %w[cart-1 cart-123 art-12 xcart-12 Cart-12 cart12].freeze

  def setup
    @refusing = true
    @server = keep(ScriptedHttp.new { |request| request.verb == "DELETE" ? release_status : ScriptedHttp.held(900) })
    @client = keep(Ticketing::ReservationClient.new(@server.address, logger: Said.new))
    @client.hold(id: ID, keys: "k") { nil }
  end

  # A proxy's 403 says nothing about the reservation, so its release stays pending.
  def release_status = @refusing ? 403 : 204

  def targets(verb) = @server.requests.select { |request| request.verb == verb }.map { |request| request.target[%r{[^/?]+(?=\?|\z)}] }

  def test_a_similar_id_does_not_wait_for_the_release
    SIMILAR_IDS.each { |id| assert_predicate @client.create(id: id, keys: "k"), :held?, id }
    assert_equal [ID, *SIMILAR_IDS], targets("PUT")
    assert_equal [ID], targets("DELETE").uniq
  ensure
    @refusing = false
  end

  def test_the_same_id_waits_for_the_release
    creation = in_thread { @client.create(id: ID, keys: "k") }
    refused = targets("DELETE").size
    wait_until("two more releases") { targets("DELETE").size >= refused + 2 }
    assert_equal [ID], targets("PUT")
    @refusing = false
    assert_predicate creation.value, :held?
    assert_equal "PUT", @server.requests.last.verb
  ensure
    @refusing = false
  end
end
