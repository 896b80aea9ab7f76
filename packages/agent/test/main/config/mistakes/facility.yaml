enable_syslog: true
syslog_facility: local9
