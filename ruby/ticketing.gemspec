# frozen_string_literal: true

require_relative "lib/ticketing/version"

Gem::Specification.new do |spec|
  spec.name = "ticketing"
  spec.version = Ticketing::VERSION
  spec.summary = "Distributed locks with FIFO queues, leases and fencing tokens"
  spec.description = "Client of Ticketing, a distributed lock server for ticket sales: locks, key sets, reservations and a " \
                     "database fence for ActiveRecord. Thread-safe, fork-safe, no dependencies."
  spec.authors = ["The Ticketing authors"]
  spec.homepage = "https://github.com/ticketing-go/ticketing"
  spec.license = "Apache-2.0"
  spec.required_ruby_version = ">= 3.1"

  spec.files = Dir["lib/**/*.rb", "sig/**/*.*", "examples/*.rb", "README.md", "CHANGELOG.md", "LICENSE"]
  spec.extra_rdoc_files = ["README.md", "CHANGELOG.md"]
  spec.rdoc_options = ["--main", "README.md"]
  spec.metadata = {"rubygems_mfa_required" => "true", "changelog_uri" => "#{spec.homepage}/blob/main/ruby/CHANGELOG.md"}
end
