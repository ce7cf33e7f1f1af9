# frozen_string_literal: true

module Ticketing
  # By the rules of semantic versioning.
  VERSION = "1.7.0"
end
