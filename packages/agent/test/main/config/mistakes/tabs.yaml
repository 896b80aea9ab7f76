tags:
	role: web
