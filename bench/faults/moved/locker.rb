# frozen_string_literal: true

# Acquires and releases keys as lockers.go orders, and answers each line with one.

require "ticketing"

$stdout.sync = true
broker = Ticketing::TicketBroker.new(ARGV[0], token: ENV.fetch("TICKETING_CLIENT_TOKEN"), follow_leader: ARGV[1])
tickets = {}
$stdin.each_line do |line|
  order, key, wait, lease = line.split
  if order == "acquire"
    tickets[key] = broker.acquire(key, Integer(wait), Integer(lease), 0)
    puts tickets[key].token
  else
    puts tickets.delete(key).release
  end
rescue Ticketing::Error => error
  warn error.message
  puts error.class
end
