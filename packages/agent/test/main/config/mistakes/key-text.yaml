encrypt_key: no base64!
