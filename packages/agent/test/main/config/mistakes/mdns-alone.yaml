mdns:
  interface: lo
