session_lifetime: 20s
refreshable_access_token_lifetime: 20s
# Short sessions need more than the default of five logins.
rc_login:
  address: { burst_count: 100 }
  account: { burst_count: 100 }
enable_registration: true
enable_registration_without_verification: true
# No other server is contacted.
trusted_key_servers: []
federation_domain_whitelist: []
