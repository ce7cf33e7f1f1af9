# frozen_string_literal: true

# Uses a release's Ruby client, as buyer.go does.
require "ticketing"

LEASE_SECONDS = 600
VISIT_SECONDS = 0.05

$stdout.sync = true
client = Ticketing::ReservationClient.new(ENV.fetch("TICKETING_URL").split(","), token: ENV.fetch("TICKETING_CLIENT_TOKEN"), timeout: 120)
kept = client.create(id: "kept-ruby", keys: ["box-ruby"], lease: LEASE_SECONDS)
token = kept.token

input = Thread.new { $stdin.read }
while input.alive?
  client.hold(semaphore: "door", lease: LEASE_SECONDS) do |permit|
    client.hold(keys: %w[seat-2 seat-3], queue: true, lease: LEASE_SECONDS) do |cart|
      sleep VISIT_SECONDS
      puts "#{permit.token} #{cart.token}"
      cart.renew
    end
  end
end
kept.renew
abort "the kept cart has another token" unless kept.token == token
kept.release
