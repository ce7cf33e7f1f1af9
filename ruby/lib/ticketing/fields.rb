# frozen_string_literal: true

require "json"

module Ticketing
  # Finds the fields of a result or an error in a Response.
  module Fields # :nodoc:
    # The admin API's errors are plain text, told apart by status. A 404 starts with the kind of object that is missing.
    ADMIN_CODES = {405 => "method_not_allowed", 409 => "conflict"}.freeze
    ADMIN_NOT_FOUND = {"semaphore" => "unknown_semaphore", "reservation" => "not_found"}.freeze
    # The page with which a node, or nginx, rejects a request without TLS.
    PLAIN_TO_TLS = /\A[^{]*HTTP request (to an HTTPS server|was sent to HTTPS port)/n

    # Returns none for a page that is not Ticketing's. Raises Indeterminate if the JSON is cut.
    def self.of(response, url, admin:)
      needs_tls = response.status == 400 && PLAIN_TO_TLS.match?(response.body)
      return {"detail" => "#{url}: the server requires TLS; use an https address, and pass a private CA's file as tls:"} if needs_tls

      admin && response.content_type == "text/plain" ? admin_problem(response) : parse(response, url)
    end

    def self.admin_problem(response)
      detail = Text.decode(response.body).strip
      code = ADMIN_CODES[response.status]
      code = ADMIN_NOT_FOUND.fetch(detail.partition(" ").first, "unknown_route") if response.status == 404
      {"code" => code, "detail" => detail}
    end

    def self.parse(response, url)
      return {} if response.status == 204

      Hash.try_convert(JSON.parse(response.body)) || {}
    rescue JSON::ParserError
      # A response that ends with its connection can be cut anywhere in its body.
      raise Indeterminate, "#{url}: truncated response" if response.content_type.include?("json")

      {}
    end

    private_class_method :admin_problem, :parse
  end
end
