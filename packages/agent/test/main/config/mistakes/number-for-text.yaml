bind: 7946
