# frozen_string_literal: true

require "openssl"

module Ticketing
  # Interprets the +tls+ option.
  module TLS # :nodoc:
    MODES = %w[off system-roots insecure-skip-verify].freeze
    SYNONYMS = {"false" => "off", "no" => "off", "true" => "system-roots", "on" => "system-roots", "yes" => "system-roots"}.freeze
    CERTIFICATE = /-----BEGIN CERTIFICATE-----.+?-----END CERTIFICATE-----/m
    UNTRUSTED = /certificate verify failed|does not match the server certificate/
    # A host that must not be sent as the server's name.
    IP_ADDRESS = /\A[\d.]+\z|:/
    # What to do about an untrusted certificate.
    ADVICE = "pass as tls: the file of the CA that signed the server's certificate, and use a host that it names"

    class << self
      # Whether a handshake has failed because of the server's certificate.
      def untrusted?(error) = error.is_a?(OpenSSL::SSL::SSLError) && UNTRUSTED.match?(error.message)

      # Returns the context, or nil for plain TCP. Yields a warning if verification is off. Raises InvalidInput.
      def context(option)
        mode = option.nil? ? "off" : normalize(option.to_s)
        return if mode == "off"

        context = OpenSSL::SSL::SSLContext.new
        context.min_version = OpenSSL::SSL::TLS1_2_VERSION
        if mode == "insecure-skip-verify"
          yield "TLS certificates are not verified (insecure-skip-verify); use this only in tests"
          context.verify_mode = OpenSSL::SSL::VERIFY_NONE
        else
          context.verify_mode = OpenSSL::SSL::VERIFY_PEER
          context.cert_store = mode == "system-roots" ? system_roots : read(mode)
        end
        context
      end

      private

      # Returns one of MODES, or a path.
      def normalize(text)
        return text if MODES.include?(text) || File.file?(text)

        text = Text.decode(text).strip.sub(/\A(["'])(.*)\1\z/, '\2')
        word = text.downcase.tr("_", "-")
        MODES.include?(word) ? word : SYNONYMS.fetch(word, text)
      end

      def system_roots
        store = OpenSSL::X509::Store.new
        store.set_default_paths
        store
      end

      def read(path)
        path = File.expand_path(path) if path.start_with?("~/")
        text = Text.decode(File.binread(path))
        store = OpenSSL::X509::Store.new
        store.flags = OpenSSL::X509::V_FLAG_PARTIAL_CHAIN # an intermediate CA is a trust anchor too
        certificates = text.scan(CERTIFICATE)
        certificates.each { |pem| store.add_cert(OpenSSL::X509::Certificate.new(pem)) }
        store.add_file(path) if certificates.empty? || text.include?("BEGIN TRUSTED CERTIFICATE")
        store
      rescue OpenSSL::OpenSSLError, SystemCallError => error
        raise InvalidInput, "tls is #{path.inspect}, and must be #{MODES.map(&:inspect).join(", ")} or the path of a PEM file " \
                            "of CA certificates: #{error.message}#{suggestion(path)}"
      end

      def suggestion(text)
        return unless Object.const_defined?("DidYouMean::SpellChecker")

        mode = DidYouMean::SpellChecker.new(dictionary: MODES).correct(text).first
        "; did you mean #{mode.inspect}?" if mode
      end
    end
  end
end
