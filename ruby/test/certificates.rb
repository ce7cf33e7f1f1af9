# frozen_string_literal: true

# A root CA, an intermediate CA and a certificate for one name, in a temporary directory.
class Certificates
  def initialize(name = "IP:127.0.0.1")
    @directory = Dir.mktmpdir("ticketing-tls-")
    issue("root", "basicConstraints=CA:TRUE")
    issue("intermediate", "basicConstraints=CA:TRUE", "root")
    issue("server", "subjectAltName=#{name}", "intermediate")
  end

  def path(name) = File.join(@directory, name)
  def authority = path("intermediate.pem")
  def settings = {TLS_CERT: path("server.pem"), TLS_KEY: path("server.key")}
  def close = FileUtils.remove_entry(@directory)

  private

  def issue(name, extension, issuer = nil)
    signer = ["-CA", "#{issuer}.pem", "-CAkey", "#{issuer}.key"] if issuer
    system("openssl", "req", "-x509", "-newkey", "ec", "-pkeyopt", "ec_paramgen_curve:prime256v1", "-nodes", "-subj", "/CN=#{name}",
           "-addext", extension, "-keyout", "#{name}.key", "-out", "#{name}.pem", *signer,
           chdir: @directory, err: File::NULL, exception: true)
  end
end
