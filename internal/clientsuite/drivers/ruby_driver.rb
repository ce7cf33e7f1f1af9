# frozen_string_literal: true

# Drives the Ruby client for the suite.

require "timeout"
require_relative "../../../ruby/lib/ticketing"

# The error with which the suite asks a block to fail.
class BlockError < StandardError; end

OUTCOMES = {
  BlockError => "raised",
  Ticketing::Lost => "lost",
  Ticketing::NotConnected => "indeterminate",
  Ticketing::Timeout => "timeout",
  Timeout::Error => "timeout",
  Ticketing::ReservationError::Unavailable => "unavailable",
  Ticketing::ReservationError::Busy => "busy",
  Ticketing::Indeterminate => "indeterminate",
  Ticketing::Error => "error"
}.freeze

# @rbs (Array[String]) -> Hash[String, String]
def parse(words) = words.to_h { |word| word.split("=", 2) }

# @rbs (Ticketing::ReservationClient, Hash[String, String]) -> String
def hold(client, options)
  request = {keys: options["keys"]&.split(","), semaphore: options["semaphore"], lease: options["lease"]&.to_i}
  request[:queue] = options["queue"] == "true" if options.key?("queue")
  Timeout.timeout(options["deadline"]&.to_i) do
    client.hold(**request) do |held|
      puts "held #{held.token}"
      command = $stdin.gets(chomp: true)
      raise BlockError if command == "raise"
    end
  end
  "ok"
rescue *OUTCOMES.keys => error
  _, outcome = OUTCOMES.find { |kind, _| error.is_a?(kind) }
  "#{outcome} #{error.message.inspect}"
end

$stdout.sync = true
_, addresses, *words = $stdin.gets.split
retries = {timeout: parse(words)["retry"]&.to_i}.compact
client = Ticketing::ReservationClient.new(addresses, token: ENV.fetch("TICKETING_CLIENT_TOKEN", nil), **retries)
puts "done ok"
$stdin.each_line do |line|
  command, *words = line.split
  puts "done #{hold(client, parse(words))}" if command == "hold" # else it was meant for a block that was interrupted
end
client.close
