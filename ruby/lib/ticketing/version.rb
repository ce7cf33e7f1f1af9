# frozen_string_literal: true

module Ticketing
  # By the rules of semantic versioning.
  VERSION = "1.23.0"
end
