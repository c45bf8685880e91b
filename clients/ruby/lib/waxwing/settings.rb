# frozen_string_literal: true

require_relative "address"
require_relative "app"
require_relative "from_files"

module Waxwing
  # The addresses, the key and the certificates of a client, from arguments and variables.
  #
  # Invariant: the key of WAXWING_APP goes only to nodes that the variable vouches for.
  class Settings
    # Every certificate of the derived authority has this name.
    NODE_NAME = "node.waxwing.internal"
    # Nodes read 16 KiB of headers.
    KEY_FORM = /\A[!-~]{0,12288}\z/
    # Decides the order of the app's addresses, with the process id. Containers share their ids.
    SEED = Random.new_seed

    attr_reader :app

    def initialize(nodes, app:, key:, key_file:, ca:, cert:, cert_key:)
      ca ||= variable("WAXWING_CA")
      nodes = variable("WAXWING_URL").to_s.split(",") if nodes.empty?
      @own_key = find_key(key, key_file)
      has_key = !@own_key.value.empty?
      @app = App.find(app, configured: nodes.any? || has_key || ca)
      @app_key = @app&.key.to_s
      @pinned = @app && (!ca || (nodes.any? && !has_key)) ? @app.authorities : []
      # The command line's variable may be set for other nodes, so it replaces no authority.
      @more_trusted = ca || @app ? [] : certificates_of_commands
      @is_shuffled = nodes.empty?
      @addresses = parse(nodes, secure: ca || @pinned.any? || @app&.public?)
      @addresses.each { check_destination(_1) } if @app && !has_key
      @tls = FromFiles.new({ ca:, cert:, cert_key: }) { tls_options(**_1) }
    end

    # The app's addresses have a random order, which all clients of a process share.
    def addresses
      @is_shuffled ? @addresses.shuffle(random: Random.new(SEED + Process.pid)) : @addresses
    end

    def key = @own_key.value.then { _1.empty? ? @app_key : _1 }

    # The settings of Net::HTTP for a new connection with TLS.
    def tls = @tls.value

    # The name that a node's certificate must have, if that is not its host.
    def certificate_name = (NODE_NAME if @pinned.any?)

    def inspect = "#<#{self.class}>"

    private

    def variable(name) = ENV.fetch(name, "").then { _1 unless _1.b.strip.empty? }

    def find_key(key, key_file)
      unless key || key_file
        key = variable("WAXWING_KEY")
        key_file = variable("WAXWING_KEY_FILE")
      end
      FromFiles.new({ key_file: (key_file if key.to_s.empty?) }) do |contents|
        found = contents.fetch(:key_file, key.to_s).b.strip
        next found if found.match?(KEY_FORM)

        reason = "it is too long, or has a character that no key has; copy the key again"
        raise SettingError.new(contents.keys.first || :key, reason)
      end
    end

    def parse(nodes, secure:)
      nodes = @app ? @app.http : ["http://127.0.0.1:7402"] if nodes.empty?
      nodes.map { Address.parse(_1.to_s.strip, secure:) }.uniq.freeze
    end

    def check_destination(address)
      is_own = @app.http.any? { _1.casecmp?(address.authority) }
      if @app.authorities.any?
        return if address.secure

        reason = "the key of #{App::VARIABLE} needs TLS; write https://#{address.authority}"
      else
        return if @app.public? ? is_own && address.secure : is_own || address.loopback?

        reason = "#{App::VARIABLE} has ca=#{@app.public? ? 'public' : 'none'}, so its key is not " \
                 "sent to #{address}; leave out the address, or pass a key"
      end
      raise SettingError.new("nodes", reason)
    end

    def tls_options(ca: nil, cert: nil, cert_key: nil)
      trusted = @pinned.any? || !ca ? @pinned : certificates(:ca, ca)
      store = OpenSSL::X509::Store.new
      store.set_default_paths if @more_trusted.any?
      (trusted += @more_trusted).each { store.add_cert(_1) }
      options = { verify_mode: OpenSSL::SSL::VERIFY_PEER, cert_store: (store if trusted.any?) }
      options.merge(cert || cert_key ? identity(cert, cert_key || cert) : {}).compact
    end

    def certificates_of_commands
      path = variable("WAXWING_TLS_CA")
      path && File.file?(path) ? certificates(:ca, File.binread(path)) : []
    rescue SettingError, SystemCallError
      []
    end

    def identity(cert, cert_key)
      own, *chain = certificates(:cert, cert.to_s)
      key = OpenSSL::PKey.read(cert_key, "")
      raise OpenSSL::PKey::PKeyError unless own.check_private_key(key)

      { cert: own, key:, extra_chain_cert: chain }
    rescue OpenSSL::PKey::PKeyError, ArgumentError
      raise SettingError.new("cert, cert_key", "pass a certificate and its key in PEM format")
    end

    def certificates(name, pem)
      OpenSSL::X509::Certificate.load(pem)
    rescue OpenSSL::X509::CertificateError
      raise SettingError.new(name, "pass a file with a certificate in PEM format")
    end
  end
  private_constant :Settings
end
