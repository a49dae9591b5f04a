//! Reads the Kafka cluster that a Docker Compose project starts.
//!
//! [`project`] reads the files as Compose does, and [`container`] applies the rules of each service's image.

mod command;
mod container;
mod images;
mod project;
mod service;
mod tools;
mod variables;

use collections::{SortedSet, StableSort};
use scenario::deployed::{DeployedNode, Deployment, MAX_BROKERS, uses_zookeeper};
use scenario::yaml::Node;
use scenario::{Files, Problems, Remarks, code};
use wording::counted;

use container::{Container, assume_empty};
use project::{Loader, Project};
use service::Service;
use tools::SetUp;

/// `documents` are those of the file at `path`. `None` after an error.
pub(super) fn read(path: &str, documents: Vec<Node>, files: &dyn Files, problems: &mut Problems) -> Option<Deployment> {
    let mut loader = Loader::new(files, problems);
    let project = loader.load(path, documents)?;
    let mut deployment = Deployment::default();
    let mut containers = Vec::from_iter(project.services.iter().map(|service| Container::new(service, &mut loader)));
    select_profiles(&project, &mut containers, &mut deployment.remarks);

    let ensemble_size = containers.iter().map(Container::ensemble_size).max().unwrap_or(0);
    let mut set_up = SetUp::default();
    for container in &containers {
        container.read_set_up(&mut set_up, &mut loader, &mut deployment.remarks);
        if container.is_node() {
            add_nodes(&mut deployment, container, ensemble_size, &mut loader)?;
        }
    }
    loader.check_budget()?;
    set_up.apply_to(&mut deployment);
    record_other_files(&project, &containers, &mut deployment.remarks);
    for path in &loader.unreadable {
        assume_empty(path, &mut deployment.remarks);
    }

    if deployment.nodes.is_empty() {
        let error = problems.whole(code::UNREADABLE, "this Docker Compose YAML has no Kafka broker");
        error.label("a broker has variables like KAFKA_PROCESS_ROLES in its `environment`");
        let unread = project.services.iter().flat_map(|service| &service.unread).chain(&project.unread);
        error.notes.extend(unread.take(1).map(|path| format!("{path} cannot be read")));
        return None;
    }
    deployment.nodes.stable_sort_by_key(id_of);
    complete_quorum(&mut deployment, ensemble_size);
    Some(deployment)
}

/// Removes the services of inactive profiles. If no node would be left, the profile of the first node is active.
fn select_profiles(project: &Project, containers: &mut Vec<Container<'_>>, remarks: &mut Remarks) {
    let listed = project.variables.get("COMPOSE_PROFILES").map_or("", |it| &it.text);
    let mut active = SortedSet::from_iter(listed.split(',').map(str::trim));
    let is_active = |service: &Service, active: &SortedSet<&str>| {
        service.profiles.is_empty()
            || active.contains("*")
            || service.profiles.iter().any(|it| active.contains(it.as_str()))
    };

    let nodes = Vec::from_iter(containers.iter().filter(|it| it.is_node()).map(|it| it.service));
    if !nodes.iter().any(|node| is_active(node, &active))
        && let Some(profile) = nodes.first().and_then(|node| node.profiles.first())
    {
        active.insert(profile);
        remarks.assume("`profiles`", format!("the profile {profile} is active"));
    }

    let inactive = Vec::from_iter(nodes.iter().filter(|node| !is_active(node, &active)).map(|node| node.name.as_str()));
    if !inactive.is_empty() {
        remarks.assume("`profiles`", format!("COMPOSE_PROFILES does not start {}", inactive.join(", ")));
    }
    containers.retain(|container| is_active(container.service, &active));
}

/// Adds a node for each replica of a service. `None` after an error.
fn add_nodes(
    deployment: &mut Deployment,
    container: &Container<'_>,
    ensemble_size: usize,
    loader: &mut Loader<'_>,
) -> Option<()> {
    let service = container.service;
    let count = service.replicas.as_ref().map_or(Some(1), |count| count.value.parse::<usize>().ok());
    let Some(count) = count.filter(|count| *count <= 2 * MAX_BROKERS - deployment.nodes.len()) else {
        let span = service.replicas.as_ref().map_or(&service.span, |count| &count.span).clone();
        loader
            .problems
            .error(code::OUT_OF_RANGE, span, "expected a number of replicas")
            .label("at most 99 brokers in total");
        return None;
    };
    if count == 0 {
        return Some(());
    }

    let (node, version) = container.read_node(loader, &mut deployment.remarks)?;
    let differs = |other: &DeployedNode| {
        let has_same_id = id_of(&node).is_some() && id_of(&node) == id_of(other);
        has_same_id || has_other_quorum(&node, other, ensemble_size)
    };
    if deployment.nodes.iter().any(differs) {
        loader
            .problems
            .error(code::NOT_TOGETHER, service.span.clone(), "this Docker Compose YAML has several Kafka clusters")
            .label(format!(
                "`{}` repeats a node id or has other controllers; pass a file with one cluster",
                service.name
            ));
        return None;
    }

    deployment.version = deployment.version.into_iter().chain(version).min();
    deployment.uses_zookeeper |= uses_zookeeper(&node.settings);
    if count > 1 && id_of(&node).is_some() {
        deployment.remarks.assume("node.id", format!("the {count} replicas of {} get a node.id each", service.name));
    }
    for number in 1..=count {
        let name = if count == 1 { node.name.clone() } else { format!("{}-{number}", node.name) };
        deployment.nodes.push(DeployedNode { name, ..node.clone() });
    }
    Some(())
}

/// Names the files that change the cluster only if Compose is started in a certain way, or that cannot be read.
fn record_other_files(project: &Project, containers: &[Container<'_>], remarks: &mut Remarks) {
    if let Some(name) = project.override_name
        && containers.iter().any(|it| it.service.is_overridden && it.is_node())
    {
        remarks.assume(name, format!("{name} applies, as it does unless Compose gets -f"));
    }
    if project.variables.contains_key("COMPOSE_FILE") {
        remarks.assume("COMPOSE_FILE", "the files of COMPOSE_FILE change nothing".to_owned());
    }

    // A service without an image may have it in the file that it extends.
    let incomplete = containers.iter().map(|it| it.service).filter(|it| it.image.is_none() && !it.is_built);
    for path in incomplete.flat_map(|service| &service.unread).chain(&project.unread) {
        assume_empty(path, remarks);
    }
}

/// Adds the ZooKeeper servers, or the controllers that run outside the file. Names a quorum that differs from the
/// file's controllers.
fn complete_quorum(deployment: &mut Deployment, ensemble_size: usize) {
    let listed = deployment.nodes.iter().filter_map(quorum_of).map(|servers| servers.len()).max();
    let listed = if deployment.uses_zookeeper && ensemble_size > 0 { Some(ensemble_size) } else { listed };
    let present = deployment.nodes.iter().filter(|node| node.is_controller).count();
    if present == 0 {
        let kind = if deployment.uses_zookeeper { "zookeeper" } else { "external" };
        for number in 1..=listed.unwrap_or(1).min(MAX_BROKERS) {
            let name = format!("{kind}-{number}");
            deployment.nodes.push(DeployedNode { name, is_controller: true, ..DeployedNode::default() });
        }
    }

    if !deployment.uses_zookeeper && (present == 0 || listed.is_some_and(|listed| listed != present)) {
        let simulated = counted(deployment.nodes.iter().filter(|node| node.is_controller).count(), "voter");
        let text = format!("{simulated}, although the file's controllers do not match controller.quorum.voters");
        deployment.remarks.assume("controller.quorum.voters", text);
    }

    // A dynamic quorum gets its voters when the nodes are formatted, or from an administrator.
    let is_dynamic = deployment.nodes.iter().any(|node| node.value("controller.quorum.bootstrap.servers").is_some());
    if is_dynamic && listed.is_none() && present > 1 {
        deployment.remarks.assume("the voters", format!("all {present} controllers are voters of the dynamic quorum"));
    }
}

fn id_of(node: &DeployedNode) -> Option<u32> {
    node.value("node.id").or(node.value("broker.id"))?.parse().ok()
}

/// The voters or ZooKeeper servers of a node. A voter counts by its id, since addresses may differ.
fn quorum_of(node: &DeployedNode) -> Option<SortedSet<&str>> {
    let list =
        node.value(if uses_zookeeper(&node.settings) { "zookeeper.connect" } else { "controller.quorum.voters" })?;
    Some(list.split(',').filter_map(|server| server.trim().split(['@', '/']).next()).collect())
}

/// Whether two nodes use different voters, ZooKeeper ensembles or paths in ZooKeeper. A broker may list any part of its
/// ensemble.
fn has_other_quorum(one: &DeployedNode, other: &DeployedNode, ensemble_size: usize) -> bool {
    let (Some(own), Some(theirs)) = (quorum_of(one), quorum_of(other)) else { return false };
    if !uses_zookeeper(&one.settings) || !uses_zookeeper(&other.settings) {
        return own != theirs;
    }

    let [own_path, their_path] = [one, other].map(|node| {
        let address = node.value("zookeeper.connect").unwrap_or_default();
        address.split_once('/').map_or("", |(_, path)| path)
    });
    own_path != their_path || own.is_disjoint(&theirs) && own.len() + theirs.len() > ensemble_size
}
