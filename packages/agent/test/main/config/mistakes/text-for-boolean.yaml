leave_on_terminate: yes
