# frozen_string_literal: true

# How many seconds a test waits for something that must happen. It only catches a hang.
# A lease that must not run out meanwhile is 250 s.
PATIENCE = 60
