# Otherwise every copy would also listen on the next port.
disable_clustering = true
