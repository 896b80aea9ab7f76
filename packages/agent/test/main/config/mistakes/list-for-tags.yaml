tags: [web]
