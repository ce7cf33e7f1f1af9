# frozen_string_literal: true

module Ticketing
  # By the rules of semantic versioning.
  VERSION = "1.22.0"
end
