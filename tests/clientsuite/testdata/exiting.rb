# frozen_string_literal: true

# The Ruby program of TestExits. Its argument is the kind of client: lock or http.

require_relative "../../../ruby/lib/ticketing"

$stdout.sync = true
WORK = ENV.fetch("WORK")
LEAVE = Queue.new

def new_holder(kind)
  token = ENV.fetch("TICKETING_CLIENT_TOKEN")
  if kind == "lock"
    broker = Ticketing::TicketBroker.new(ENV.fetch("LOCK_ADDRESS"), token: token)
    ->(key, &block) { broker.acquire(key, 2, 200, 0, &block) }
  else
    client = Ticketing::ReservationClient.new(ENV.fetch("TICKETING_URL"), token: token, tls: ENV.fetch("CA_FILE", nil))
    ->(key, &block) { client.hold(keys: key, lease: 200, queue: true, wait: WORK == "busy" ? 2 : 60, &block) }
  end
end

# A program with several clients has both kinds.
HOLDERS = Array.new(Integer(ENV.fetch("CLIENTS"))) { |index| new_holder(index == 1 ? "lock" : ARGV[0]) }

def hold(name, depth = 0, &)
  return yield if depth == Integer(ENV.fetch("DEPTH"))

  HOLDERS[depth % HOLDERS.size].call("#{name}-#{depth}") do
    $stdout.write("inside #{name}-#{depth}\n")
    hold(name, depth + 1, &)
  ensure
    $stdout.write("left #{name}-#{depth}\n")
  end
end

def work
  puts "working"
  LEAVE.pop
  raise IOError if WORK == "failing"
ensure
  sleep Float(ENV.fetch("SLOW_SECONDS")) if WORK == "slow"
end

def keep_busy(name)
  loop do
    hold(name) do
      $stdout.write("working\n")
      sleep 0.02
    end
  rescue Ticketing::Error
    sleep 0.02
  end
end

def obey
  LEAVE << true while $stdin.gets == "leave\n"
  exit
end

if ENV.fetch("HOLDER") == "main"
  hold("seat") do
    puts "working"
    obey
  end
elsif WORK == "busy"
  %w[a b].each { |name| Thread.new { keep_busy(name) } }
else
  Thread.new do
    hold("seat") { work }
  rescue IOError
    puts "failed"
  end
end
obey
