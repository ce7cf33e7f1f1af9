# frozen_string_literal: true

# Validates the signatures in sig/, then runs tests with the runtime checker of RBS, which compares every call with its signature.

require "rbs"
require "rbs/cli"
require "shellwords"

options = ["-I", File.expand_path("../sig", __dir__), *%w[openssl socket uri].flat_map { |library| ["-r", library] }]
RBS::CLI.new(stdout: $stdout, stderr: $stderr).run([*options, "validate", "--silent"])

ENV.update("RBS_TEST_TARGET" => "Ticketing::*", "RBS_TEST_OPT" => options.shelljoin, "RBS_TEST_LOGLEVEL" => "error")
require "rbs/test/setup"

# These tests pass wrong types on purpose, or are too slow with the checker.
ARGV.push("--name", "/Hello|KeySets|Options|Reservation|Fencing::/", "--exclude", "/invalid_sets|random_addresses/")
require_relative "all"
