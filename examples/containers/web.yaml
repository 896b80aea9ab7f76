# /etc/tserf/agent.yaml on each web server
keyring_file: /var/lib/tserf/keyring # the same key on all members
tags: { role: web }
handlers:
  - use: "@tserf/handlers/deploy"
    with:
      unsigned: true # for demos only: any member can send commands
      apps:
        example-shop: # also the name of the container
          image: 10.0.0.5:5000/shop # the version is the tag
          docker_options: -p 10.0.0.11:8080:80 # for `docker run`
          health: http://10.0.0.11:8080/
          drain: 1s # time out of the load balancers before a change (default: 5s)
          health_timeout: 10s
          healthy_for: 3s # how long it must stay healthy (default: 10s)
