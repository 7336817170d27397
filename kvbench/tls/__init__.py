"""TLS for kernels through OpenSSL: the library, contexts, sessions, and certificates for local clusters."""
