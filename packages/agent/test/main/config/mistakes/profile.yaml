profile: LAN
