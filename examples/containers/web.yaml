# /etc/tserf/agent.yaml on each web server
tags: { role: web }
handlers:
  - use: "@tserf/handlers/deploy"
    with:
      unsigned: true # only for trying it out: every member may send commands
      apps:
        example-shop: # also the name of the container
          image: 10.0.0.5:5000/shop # the version is the tag
          docker_options: -p 10.0.0.11:8080:80 # for `docker run`
          health: http://10.0.0.11:8080/
          drain: 1s # by default 5s: so long before the change, it leaves the load balancers
          health_timeout: 10s
          healthy_for: 3s # by default 10s: then the next servers change
