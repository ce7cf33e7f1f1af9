# frozen_string_literal: true

# A certificate for one name, and the root or intermediate CA that has signed it, in a temporary directory.
class Certificates
  def initialize(name = "IP:127.0.0.1", issuer: "intermediate")
    @issuer = issuer
    @directory = Dir.mktmpdir("ticketing-tls-")
    issue("root")
    issue("intermediate", "root") unless issuer == "root"
    issue("server", issuer, "-addext", "subjectAltName=#{name}", "-addext", "basicConstraints=CA:FALSE")
  end

  def path(name) = File.join(@directory, name)

  # What a scripted server presents.
  def context
    context = OpenSSL::SSL::SSLContext.new
    context.cert = OpenSSL::X509::Certificate.new(File.read(path("server.pem")))
    context.key = OpenSSL::PKey.read(File.read(path("server.key")))
    context
  end

  def authority = path("#{@issuer}.pem")
  def settings = {TLS_CERT: path("server.pem"), TLS_KEY: path("server.key")}
  def close = FileUtils.remove_entry(@directory)

  private

  def issue(name, issuer = nil, *options)
    signer = ["-CA", "#{issuer}.pem", "-CAkey", "#{issuer}.key"] if issuer
    system("openssl", "req", "-x509", "-newkey", "ec", "-pkeyopt", "ec_paramgen_curve:prime256v1", "-nodes", "-subj", "/CN=#{name}",
           *options, "-keyout", "#{name}.key", "-out", "#{name}.pem", *signer,
           chdir: @directory, err: File::NULL, exception: true)
  end
end
