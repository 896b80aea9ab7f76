tags: { role: web }
tags_file: tags.json
