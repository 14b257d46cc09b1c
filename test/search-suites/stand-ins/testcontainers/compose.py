"""Gives redisvl's tests the running node in place of a container."""
import os


class DockerCompose:
    def __init__(self, **_options):
        pass

    def start(self):
        pass

    def stop(self):
        pass

    def get_service_host_and_port(self, _service, _port):
        return "127.0.0.1", int(os.environ["SUITE_PORT"])
